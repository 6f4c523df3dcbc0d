/**
 * CEL expressions over `self`, grouped by their outcome in kube-apiserver 1.34. Its cost estimator cannot
 * bound `==` on addresses and validation results, so it accepts those expressions only in admission policies.
 */
import type { CustomSchema } from '../../../../api/kinds/custom/custom-schema.ts';

const text = { type: 'string', maxLength: 30 };

export const properties = {
  s: text,
  absent: text,
  list: { type: 'array', maxItems: 5, items: { type: 'integer' } },
  empty: { type: 'array', maxItems: 5, items: { type: 'integer' } },
  map: { type: 'object', maxProperties: 5, additionalProperties: text },
  steps: { type: 'array', maxItems: 5, items: { type: 'object', properties: { name: text } } },
} as Record<string, CustomSchema>;

export const self = {
  s: 'a1 b22',
  list: [1, 2, 3],
  empty: [],
  map: { a: 'x', b: 'y' },
  steps: [{ name: 'n' }, {}],
};

const lines = (all: string): string[] => all.trim().split(/\n\s*/);

export const trueExpressions = lines(String.raw`
  matches(self.s, '^a[0-9]') && !matches(self.s, '^b')
  self.s.find('[0-9]+') == '1' && self.s.find('z') == ''
  self.s.findAll('[0-9]+') == ['1', '22']
  self.s.findAll('[0-9]+', 1) == ['1'] && self.s.findAll('[0-9]+', 0) == [] && self.s.findAll('[0-9]+', -1).size() == 2
  'baab'.findAll('a*') == ['', 'aa', '']
  'a😀b'.findAll('.') == ['a', '😀', 'b']
  'a😀'.findAll('').size() == 3
  self.s.findAll('[0-9]+').map(n, int(n)).sum() == 23
  self.list.all(i, v, v == i + 1) && !self.list.all(i, v, i < 2)
  self.map.all(k, v, self.map[k] == v)
  self.map.exists(k, v, k == 'b' && v == 'y') && !self.empty.exists(i, v, true)
  self.list.existsOne(i, v, v > 2) && !self.list.exists_one(i, v, v > 1)
  self.list.exists(i, v, 1 / i == 1)
  !self.list.all(i, v, 1 / i == 5)
  self.list.all(i, v, self.list.all(j, w, i == j || v != w))
  self.list.all(v, self.list.exists(i, w, self.list.exists(x, x == w && w == v)))
  self.list.transformList(i, v, i * v) == [0, 2, 6]
  self.list.transformList(i, v, i > 0, v) == [2, 3]
  sets.equivalent(self.map.transformList(k, v, k), ['a', 'b'])
  self.map.transformMap(k, v, v == 'x') == {'a': true, 'b': false}
  self.map.transformMap(k, v, k != 'a', v) == {'b': 'y'}
  self.list.transformMap(i, v, v * 2)[2] == 6
  self.list.transformMap(i, v, v) == {0: 1, 1: 2, 2: 3}
  self.map.transformMapEntry(k, v, {v: k}) == {'x': 'a', 'y': 'b'}
  self.map.transformMapEntry(k, v, k == 'a', {v: k}).size() == 1
  self.list.first().value() == 1 && self.list.last().orValue(0) == 3
  !self.empty.first().hasValue() && self.empty.last() == optional.none()
  has(self.steps.first().value().name) && !has(self.steps.last().value().name)
  self.?s.optMap(s, s.size()).value() == 6
  self.?absent.optMap(s, s.size()).orValue(-1) == -1
  self.?map.optFlatMap(m, m[?'a']).value() == 'x'
  !self.?map.optFlatMap(m, m[?'z']).hasValue()
  optional.of(1) != optional.of(2) && optional.of(1) != optional.none()
  optional.of([1]).value() == [1]
  !optional.ofNonZeroValue('').hasValue() && !optional.ofNonZeroValue([]).hasValue()
  optional.ofNonZeroValue(self.s).hasValue() && !optional.ofNonZeroValue(0).hasValue()
  optional.unwrap([self.?s, self.?absent]) == ['a1 b22']
  [self.?s, self.?absent].unwrapOpt().size() == 1
  [?self.?absent, self.map.a, ?self.?s] == ['x', 'a1 b22']
  'x' in [?self.map[?'a'], ?self.map[?'z']]
  [ ?true ? optional.of(1) : optional.none()][?0].value() == 1
  [?optional.of([?optional.of(1)])] == [[1]]
  {?'a': self.?absent, ?'b': self.?s, 'c': 'd'} == {'b': 'a1 b22', 'c': 'd'}
  ['[?', ',?', "{?", '''[?'x'''].all(t, t.contains('?') && t.size() < 5)
  format.dns1123Label().validate('a') == optional.none()
  format.dns1123Label().validate('A') != optional.none()
  isSemver('1.2.3-rc.1+build.5') && !isSemver('v1.2.3') && !isSemver('1.2') && !isSemver('01.2.3')
  !isSemver('1.2.3-01') && !isSemver('1.2.3-') && !isSemver('1.2.3+') && !isSemver('')
  isSemver('v1', true) && isSemver('01.02', true) && !isSemver('1.2-rc', true) && !isSemver('v1', false)
  semver('v01.2', true) == semver('1.2.0') && semver('1.0.0+a') == semver('1.0.0+b')
  semver('1.2.3').major() == 1 && semver('1.2.3').minor() == 2 && semver('1.2.3').patch() == 3
  semver('1.10.0').isGreaterThan(semver('1.9.0')) && semver('1.0.0-rc').isLessThan(semver('1.0.0'))
  semver('1.0.0-a.2').compareTo(semver('1.0.0-a.11')) == -1 && semver('1.0.0-a').compareTo(semver('1.0.0-1')) == 1
  semver('1.0.0-a').isLessThan(semver('1.0.0-a.1'))
  strings.quote('a"b\\c\n\té') == '"a\\"b\\\\c\\n\\té"'
  ip.isCanonical('2001:db8::1') && !ip.isCanonical('2001:DB8::1') && !ip.isCanonical('2001:db8:0::1')
  ip('2001:DB8::1') == ip('2001:db8:0::1') && ip('10.0.0.1') != ip('10.0.0.2')
  string(ip('2001:DB8:0::1')) == '2001:db8::1'
  !isIP('fe80::1%eth0') && !isIP('::ffff:10.0.0.1') && !isCIDR('::ffff:10.0.0.1/120')
  ['10.0.0.1'].all(ip, isIP(ip))
  cidr('10.1.2.3/8').masked() == cidr('10.0.0.0/8') && cidr('10.1.2.3/8') != cidr('10.0.0.0/8')
  string(cidr('fd00::1/16').masked()) == 'fd00::/16' && cidr('10.1.2.3/8').ip() == ip('10.1.2.3')
  url('https://a.test/b') == url('https://a.test/b')
  sign(quantity('-1')) == -1
  int(2u) == 2 && int(timestamp('1970-01-01T00:01:00Z')) == 60
  string(timestamp('2030-01-01T00:00:10Z')) == '2030-01-01T00:00:10Z'
  string(duration('1m1.5s')) == '61.5s'
  duration(duration('1s')) == duration('1s') && timestamp(timestamp(0)) == timestamp(0)
`);

export const evaluationErrors = lines(`
  self.list.all(i, v, 1 / i < 5)
  self.list.existsOne(i, v, 1 / i == 1)
  self.map.transformMapEntry(k, v, {'same': v}).size() == 1
  self.s.find(self.s + '(') == ''
  semver(self.s).major() == 1
  ip.isCanonical(self.s)
  self.empty.first().value() == 1
`);

export const compilationErrors = lines(`
  self.list.all(i, i, true)
  self.list.all(i, v.x, true)
  self.list.all(i, v, 1)
  self.list.transformList(i, v, 'a', v).size() == 3
  'text'.all(i, v, true)
  'text'.optMap(x, x).hasValue()
  [?1] == [1]
  {?'a': 1} == {'a': 1}
  matches(self.s, ?self.?s)
  has(self.s.size())
  self.list.sort() == self.list
  lists.range(2) == [0, 1]
`);
