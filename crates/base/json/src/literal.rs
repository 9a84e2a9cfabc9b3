//! [`json!`](crate::json): JSON written in Rust.

/// Builds a [`Value`](crate::Value). A value may be any expression that is `Serialize`, and a key any string.
///
/// # Panics
/// If an expression has no JSON form, such as a map whose keys are structs.
#[macro_export]
macro_rules! json {
    (null) => {
        $crate::Value::Null
    };
    ([$($items:tt)*]) => {
        $crate::Value::Array($crate::json_items!([] $($items)*))
    };
    ({}) => {
        $crate::Value::Object($crate::Map::new())
    };
    ({$($entries:tt)+}) => {{
        let mut map = $crate::Map::new();
        $crate::json_entries!(map () $($entries)+);
        $crate::Value::Object(map)
    }};
    ($value:expr) => {
        $crate::to_value(&$value).expect("the values of a JSON literal have a JSON form")
    };
}

/// Takes the items that are done, in brackets, and the tokens of the others. An item of one token may be a literal
/// itself, so that rule comes first.
#[macro_export]
#[doc(hidden)]
macro_rules! json_items {
    ([$($done:expr,)*]) => {
        ::std::vec![$($done),*]
    };
    ([$($done:expr,)*] $item:tt $(, $($rest:tt)*)?) => {
        $crate::json_items!([$($done,)* $crate::json!($item),] $($($rest)*)?)
    };
    ([$($done:expr,)*] $item:expr $(, $($rest:tt)*)?) => {
        $crate::json_items!([$($done,)* $crate::json!($item),] $($($rest)*)?)
    };
}

/// Takes the map, the tokens of the next key so far, in parentheses, and the remaining tokens.
#[macro_export]
#[doc(hidden)]
macro_rules! json_entries {
    ($map:ident ()) => {};
    ($map:ident ($($key:tt)+) : $value:tt $(, $($rest:tt)*)?) => {
        $map.insert($($key)+, $crate::json!($value));
        $crate::json_entries!($map () $($($rest)*)?);
    };
    ($map:ident ($($key:tt)+) : $value:expr $(, $($rest:tt)*)?) => {
        $map.insert($($key)+, $crate::json!($value));
        $crate::json_entries!($map () $($($rest)*)?);
    };
    ($map:ident ($($key:tt)*) $next:tt $($rest:tt)*) => {
        $crate::json_entries!($map ($($key)* $next) $($rest)*);
    };
}
