//! The functions of Kubernetes' CEL, and the choice among their overloads.

use std::collections::HashMap;
use std::str::Split;
use std::sync::LazyLock;

use crate::types::Type;

/// Each line is `NAMES = OVERLOAD | OVERLOAD`. An overload lists its parameters and then its result; a
/// leading dot makes the first parameter the receiver. `A` and `B` stand for any one type, and `map:A:B`
/// is a map from `A` to `B`.
const SIGNATURES: &str = "\
!_ = bool bool
-_ = int int | double double
_==_ _!=_ = A A bool
_<_ _<=_ _>_ _>=_ = A A bool | number number bool
_+_ _-_ _*_ _/_ _%_ = int int int | uint uint uint
_+_ _-_ _*_ _/_ = double double double
_+_ _-_ = duration duration duration | timestamp duration timestamp
_+_ = string string string | bytes bytes bytes | list:A list:A list:A | duration timestamp timestamp
_-_ = timestamp timestamp duration
@in = A list:A bool | A map:A:B bool
size = string int | bytes int | list:A int | map:A:B int
size = .string int | .bytes int | .list:A int | .map:A:B int
dyn = A dyn
type = A type
bool = bool bool | string bool
int = number int | string int | timestamp int | duration int
uint = number uint | string uint
double = number double | string double
string = A string
bytes = bytes bytes | string bytes
duration = duration duration | string duration | int duration
timestamp = timestamp timestamp | string timestamp | int timestamp
getFullYear getMonth getDate getDayOfMonth getDayOfWeek getDayOfYear = .timestamp int | .timestamp string int
getHours getMinutes getSeconds getMilliseconds = .timestamp int | .timestamp string int | .duration int
optional.of optional.ofNonZeroValue = A optional:A
optional.none = optional:dyn
optional.unwrap = list:optional:A list:A
unwrapOpt = .list:optional:A list:A
hasValue = .optional:A bool
value = .optional:A A
or = .optional:A optional:A optional:A
orValue = .optional:A A A
contains startsWith endsWith matches = .string string bool
matches = string string bool
find = .string string string
findAll split = .string string list:string | .string string int list:string
charAt substring = .string int string
substring = .string int int string
indexOf lastIndexOf = .string string int | .string string int int | .list:A A int
lowerAscii upperAscii trim reverse = .string string
replace = .string string string string | .string string string int string
join = .list:string string | .list:string string string
format = .string list:A string
strings.quote jsonpatch.escapeKey = string string
isSorted = .list:A bool
sum min max = .list:A A
first last = .list:A optional:A
distinct reverse sort = .list:A list:A
slice = .list:A int int list:A
flatten = .list:A list:dyn | .list:A int list:dyn
includes = .A B bool
lists.range = int list:int
sets.contains sets.equivalent sets.intersects = list:A list:A bool
isURL isQuantity isIP isCIDR isSemver ip.isCanonical = string bool
url = string URL
getScheme getHost getHostname getPort getEscapedPath = .URL string
getQuery = .URL map:string:list:string
quantity = string Quantity
sign asInteger = .Quantity int
sign = Quantity int
isInteger = .Quantity bool
asApproximateFloat = .Quantity double
add sub = .Quantity Quantity Quantity | .Quantity int Quantity
isGreaterThan isLessThan = .Quantity Quantity bool | .Semver Semver bool
compareTo = .Quantity Quantity int | .Semver Semver int
semver = string Semver | string bool Semver
isSemver = string bool bool
major minor patch = .Semver int
ip = string IP | .CIDR IP
family = .IP int
isUnspecified isLoopback isLinkLocalMulticast isLinkLocalUnicast isGlobalUnicast = .IP bool
cidr = string CIDR
containsIP = .CIDR string bool | .CIDR IP bool
containsCIDR = .CIDR string bool | .CIDR CIDR bool
prefixLength = .CIDR int
masked = .CIDR CIDR
format.dns1123Label format.dns1123Subdomain format.dns1035Label format.qualifiedName = Format
format.dns1123LabelPrefix format.dns1123SubdomainPrefix format.dns1035LabelPrefix = Format
format.labelValue format.uri format.uuid format.byte format.date format.datetime = Format
format.named = string optional:Format
validate = .Format string optional:list:string
serviceAccount = .Authorizer string string Authorizer
path = .Authorizer string PathCheck
group = .Authorizer string GroupCheck
resource = .GroupCheck string ResourceCheck
subresource namespace name fieldSelector labelSelector = .ResourceCheck string ResourceCheck
check = .PathCheck string Decision | .ResourceCheck string Decision
allowed errored = .Decision bool
reason error = .Decision string";

static OVERLOADS: LazyLock<HashMap<&str, Vec<&str>>> = LazyLock::new(|| {
    let mut table = HashMap::<_, Vec<_>>::new();
    for (names, overloads) in SIGNATURES.lines().filter_map(|line| line.split_once(" = ")) {
        for name in names.split(' ') {
            table.entry(name).or_default().extend(overloads.split(" | "));
        }
    }
    table
});

pub(crate) fn is_declared(name: &str) -> bool {
    OVERLOADS.contains_key(name)
}

/// Whether an overload takes so many arguments, the receiver included.
pub(crate) fn accepts(name: &str, is_method: bool, args: usize) -> bool {
    overloads(name, is_method).any(|overload| overload.matches(' ').count() == args)
}

fn overloads(name: &str, is_method: bool) -> impl Iterator<Item = &'static str> {
    let all = OVERLOADS.get(name).into_iter().flatten();
    all.filter(move |overload| overload.starts_with('.') == is_method)
        .map(|overload| overload.trim_start_matches('.'))
}

/// The result of a call, if an overload fits. It is `dyn` if several fit and disagree.
pub(super) fn result_type(name: &str, is_method: bool, args: &[Type]) -> Option<Type> {
    let results = overloads(name, is_method).filter_map(|overload| apply(overload, args));
    results.reduce(|one, other| one.unify(&other).unwrap_or_default())
}

fn apply(overload: &'static str, args: &[Type]) -> Option<Type> {
    let mut parameters = overload.split(' ');
    let result = parameters.next_back()?;
    let mut bindings = TypeBindings::default();
    for arg in args {
        bindings.bind(&mut parameters.next()?.split(':'), arg)?;
    }
    if parameters.next().is_some() { None } else { bindings.substitute(&mut result.split(':')) }
}

/// The types that `A` and `B` stand for.
#[derive(Default)]
struct TypeBindings([Option<Type>; 2]);

impl TypeBindings {
    fn bind(&mut self, parameter: &mut Split<'static, char>, arg: &Type) -> Option<()> {
        match (parameter.next()?, arg) {
            (name @ ("A" | "B"), _) => {
                let bound = &mut self.0[usize::from(name == "B")];
                *bound = Some(bound.as_ref().unwrap_or(arg).unify(arg)?);
                Some(())
            }
            ("list", Type::List(_) | Type::Dyn) | ("optional", Type::Optional(_) | Type::Dyn) => {
                self.bind(parameter, arg.item())
            }
            ("map", Type::Map(_) | Type::Dyn) => {
                self.bind(parameter, arg.key())?;
                self.bind(parameter, arg.item())
            }
            ("number", Type::Int | Type::Uint | Type::Double) => Some(()),
            (name, _) => Type::from_name(name).unify(arg).map(drop),
        }
    }

    fn substitute(&self, result: &mut Split<'static, char>) -> Option<Type> {
        Some(match result.next()? {
            name @ ("A" | "B") => self.0[usize::from(name == "B")].clone().unwrap_or_default(),
            "list" => Type::list(self.substitute(result)?),
            "optional" => Type::optional(self.substitute(result)?),
            "map" => Type::map(self.substitute(result)?, self.substitute(result)?),
            name => Type::from_name(name),
        })
    }
}
