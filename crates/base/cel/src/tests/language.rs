//! The syntax, the operators and the libraries.

use xebec_json::json;

use super::{assert_fails, evaluate};

#[track_caller]
fn assert_each_line_holds(lines: &str) {
    let results = lines.lines().map(|line| (line.trim(), evaluate(line)));
    let wrong: Vec<_> = results.filter(|(_, result)| *result != Ok(json!(true))).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn literals_and_operators() {
    assert_each_line_holds(
        r#"1 + 2 * 3 - 8 / 4 % 3 == 5 && 0x10u == 16u && .5e1 == 5.0 && 3 - 2 - 1 == 0 // a comment
        -9223372036854775808 < 0 && --1 == 1 && !!true && 1 < 1.5 && dyn(1) == 1u
        '\"\u00e9\101' == """"éA""" && r'\' == '\\' && b'\n\xff'.size() == 2 && size('é') == 1
        (false ? 1 : true ? 2 : 3) == 2 && [1,] + [2] == [1, 2] && {'a': 1}.a in [1] && 'spec' in object
        type(object.spec.replicas) == int && type(duration('1s')) == google.protobuf.Duration
        int('5') == 5 && string(1.5) == '1.5' && string(true) == 'true' && bool('t') && double(1) == 1.0
        (object.missing || true) && !(object.missing && false) && [0, 1].exists(n, 1 / n == 1)"#,
    );
}

#[test]
fn macros_and_optionals() {
    assert_each_line_holds(
        "has(object.none) && !has(object.none.a) && !has(object.?missing.a)
        object.spec.ports.map(p, p > 80, p + 1) == [444] && object.spec.filter(k, k < 'q') == ['ports']
        [1, 2].exists_one(n, n > 1) && [1, 2].all(i, n, i + 1 == n) && [1, 2].sortBy(n, -n) == [2, 1]
        {'a': 1}.transformMap(k, v, v + 1) == {'a': 2} && ['a'].transformMapEntry(i, v, {v: i}) == {'a': 0}
        object.?missing.a[0].orValue(7) == 7 && object.spec.ports[?1].orValue(1 / 0) == 443
        [?object.?missing, 1] == [1] && {?'a': optional.ofNonZeroValue('')} == {}
        optional.none().or(optional.of(1)).optMap(n, n + 1).optFlatMap(n, [n].first()).value() == 2",
    );
}

#[test]
fn libraries() {
    assert_each_line_holds(
        r"'a,B'.lowerAscii().split(',').join('-') == 'a-b' && 'abc'.split('', 2) == ['a', 'bc']
        'aa'.replace('a', 'b', -1) == 'bb' && '%s %d'.format(['a', 1]) == 'a 1' && 'ab'.indexOf('b') == 1
        'a1b22'.findAll('\\d+') == ['1', '22'] && 'a'.find('b') == '' && 'ab'.matches('^a')
        [[2, 1], [2]].flatten().distinct().sort().reverse().slice(0, 1) == [2] && lists.range(4).sum() == 6
        [1, 2].isSorted() && [2, 1].min() == 1 && [1, 1].lastIndexOf(1) == 1 && 'a'.includes('a')
        sets.contains([1, 2], [2]) && !sets.equivalent([1, 2], [2]) && !sets.intersects([1], [2])
        quantity('1Gi').isGreaterThan(quantity('1G')) && quantity('500m').add(1) == quantity('1.5')
        quantity('1n').isLessThan(quantity('2n')) && !isQuantity('1x') && sign(quantity('-1')) == -1
        !isQuantity('1e200') || quantity('1e200').isGreaterThan(quantity('1n'))
        url('https://example.com:81/?a=b').getQuery() == {'a': ['b']} && !isURL('a')
        url('https://u:p@[::1]:443').getPort() == '443' && url('https://[::1]').getHostname() == '::1'
        url('/a b').getScheme() == '' && url('/a b#c').getEscapedPath() == '/a%20b' && !isURL('http://a:b')
        format.named('uuid').value().validate('a').hasValue() && !format.named('named').hasValue()
        cidr('10.0.0.0/8').containsIP(ip('10.1.1.1')) && ip.isCanonical('::1') && string(ip('::1')) == '::1'
        semver('v1.2', true).isLessThan(semver('1.10.0')) && format.dns1123Label().validate('A').hasValue()
        timestamp('2024-02-28T23:00:00-01:00') + duration('24h') == timestamp('2024-03-01T00:00:00Z')
        timestamp(0).getHours('+02:00') == 2 && string(duration('1m.5s')) == '60.5s'
        string(timestamp('9999-12-31T23:59:59Z')) == '9999-12-31T23:59:59Z'",
    );
}

#[test]
fn versions_networks_and_formats_get_the_verdicts_of_kubernetes() {
    assert_each_line_holds(
        "semver('1.2.3+a') == semver('1.2.3+b') && !semver('v1.2.3+a', true).isGreaterThan(semver('1.2.3'))
        isCIDR('0.0.0.0/0') && isCIDR('fd00:0001::/32') && !isCIDR('010.0.0.0/8') && !isCIDR('10.0.0.0/08')
        !format.dns1123Subdomain().validate(object.text.substring(0, 70)).hasValue()
        format.dns1123Subdomain().validate('A').hasValue() && format.dns1123Label().validate('a.b').hasValue()
        !format.uri().validate('/a').hasValue() && format.uri().validate('a').hasValue()",
    );
    assert_fails(evaluate("semver('1.2.3+!').major()"), "semver");
    assert_fails(evaluate("cidr('10.0.0.0/8').containsCIDR('010.0.0.0/8')"), "parse error");
}

#[test]
fn errors_say_what_is_wrong() {
    for (source, expected) in [
        ("object = 1", "1:8: Syntax error: token recognition error at: '='"),
        ("1 +\n-", "2:2: Syntax error: mismatched input '<EOF>'"),
        ("has(object)", "invalid argument to has() macro"),
        ("[1].all(n, true) && n", "undeclared reference to 'n'"),
        ("object.shout()", "undeclared reference to 'shout'"),
        ("'a'.matches('(')", "invalid matches argument"),
        ("duration('1d')", "invalid duration argument"),
        ("object.missing && true", "no such key: missing"),
        ("object.spec.ports[2]", "index out of bounds: 2"),
        ("'a' + object.spec.replicas", "no such overload"),
        ("9223372036854775807 + 1", "integer overflow"),
        ("timestamp(-9223372036854775808)", "timestamp overflow"),
        ("[1.0, 0.0 / 0.0].sort()", "must be comparable"),
    ] {
        assert_fails(evaluate(source), expected);
    }
}
