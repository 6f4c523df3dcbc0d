import { describe, expect, it } from 'vitest';
import { ApiError } from '../../../api/meta/api-error.ts';
import { fieldSegments, parseManifests } from '../../../operations/apply/manifest.ts';

function parse(text: string) {
  return parseManifests(Buffer.from(text), 'a.yaml');
}

function failureOf(text: string | Uint8Array): string {
  try {
    parseManifests(typeof text === 'string' ? Buffer.from(text) : text, 'a.yaml');
  } catch (error) {
    expect(error).toBeInstanceOf(ApiError);
    return (error as ApiError).message;
  }
  throw new Error('it was accepted');
}

const job = `apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: web
  labels: {"example.com/a.b": x}
spec:
  template:
    spec:
      containers:
        - name: main
          image: &image busybox
        - name: side
          image: *image
`;

describe('manifests', () => {
  it('documents are returned in order, and empty documents are skipped', () => {
    const names = parse(`---\n${job}---\n---\n# nothing\n---\n${job.replace('name: web', 'name: api')}`).map(
      ({ object }) => object.metadata.name,
    );
    expect(names).toEqual(['web', 'api']);
  });

  it('a List is split into items that keep their line numbers', () => {
    const items = parse(
      'apiVersion: v1\nkind: List\nitems:\n- apiVersion: v1\n  kind: ConfigMap\n  metadata: {name: a}\n- apiVersion: v1\n  kind: ConfigMap\n  metadata: {name: b}\n',
    );
    expect(items.map(({ object }) => object.metadata.name)).toEqual(['a', 'b']);
    expect(items[1]?.place('metadata.name').line).toBe(9);
  });

  it('aliases and merge keys are expanded', () => {
    const [manifest] = parse(`${job}extra: &base {a: 1}\nmore:\n  <<: *base\n  b: 2\n`);
    expect(manifest?.object['more']).toEqual({ a: 1, b: 2 });
    expect(JSON.stringify(manifest?.object.spec)).toContain('"name":"side","image":"busybox"');
  });

  it('unquoted scalars are parsed as kubectl parses them', () => {
    const [manifest] = parse(`${job}data: {mode: 0400, on: yes, at: 1:30, day: 2020-01-01, big: 1_000}\n`);
    expect(manifest?.object['data']).toEqual({
      mode: 256,
      on: true,
      at: '1:30',
      day: '2020-01-01',
      big: 1000,
    });
  });

  it('unquoted scalars in names, labels and annotations remain strings', () => {
    const [manifest] = parse(
      'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: no, labels: {on: yes, size: 1_000}, annotations: {a: y}}\n',
    );
    expect(manifest?.object.metadata).toEqual({
      name: 'no',
      labels: { on: 'yes', size: '1_000' },
      annotations: { a: 'y' },
    });
  });

  it('several JSON objects may be concatenated, pretty-printed, in an array, or followed by YAML', () => {
    const named = (name: string) => ({
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name },
      data: { a: '}{' },
    });
    const [a, b] = [JSON.stringify(named('a')), JSON.stringify(named('b'), null, 2)];
    for (const text of [
      `${a}\n${b}`,
      `${a}${b}\n`,
      `[${a},${b}]`,
      `${a}\n# then\n${b}\n---\n`,
      `${a}\n---\n${b}`,
    ]) {
      const manifests = parse(text);
      expect(manifests.map(({ object }) => object)).toEqual([named('a'), named('b')]);
    }
    const [, second] = parse(`${a}\n${b}\n---\n${job}`);
    expect(second?.place('metadata.name')).toMatchObject({ line: 6, column: 5 });
    expect(failureOf(`${a}\n{"kind": "Job"}`)).toContain('a.yaml:2:1: apiVersion is missing');
  });

  it('CRLF and CR line endings are accepted', () => {
    for (const end of ['\r\n', '\r'])
      expect(parse(job.replaceAll('\n', end))[0]?.place('metadata.name').line).toBe(4);
  });

  it('a byte order mark may precede each document', () => {
    const names = parse(`\ufeff${job}---\n\ufeff${job}\n\ufeff---\n${job}`).map(({ object }) => object.kind);
    expect(names).toEqual(['Job', 'Job', 'Job']);
    expect(parse(`${job}---\n\ufeff${job}`)[1]?.place('metadata.name').line).toBe(18);
  });

  it.each(['utf-16le', 'utf-16be'])(
    '%s, as written by PowerShell, is read with and without a byte order mark',
    (encoding) => {
      for (const text of [`\ufeff${job}# é`, job]) {
        const bytes = Buffer.from(text, 'utf16le');
        const [manifest] = parseManifests(encoding === 'utf-16le' ? bytes : bytes.swap16(), 'a.yaml');
        expect(manifest?.object.metadata.name).toBe('web');
      }
    },
  );

  it('the items of a typed list default to its apiVersion and kind', () => {
    const items = parse(
      'apiVersion: v1\nkind: ConfigMapList\nmetadata: {resourceVersion: "7"}\nitems:\n- metadata: {name: a}\n- {apiVersion: v1, kind: Secret, metadata: {name: b}}\n',
    );
    expect(items.map(({ object: { apiVersion, kind } }) => `${apiVersion} ${kind}`)).toEqual([
      'v1 ConfigMap',
      'v1 Secret',
    ]);
    expect(
      parse('apiVersion: a.b/v1\nkind: ShoppingList\nmetadata: {name: a}\nitems: [milk]\n'),
    ).toHaveLength(1);
  });

  it.each([
    ['metadata.name', 4, 3],
    ['metadata.labels[example.com/a.b]', 5, 12],
    ['spec.template.spec.containers[1].image', 13, 11],
    ['spec.template.spec.containers[1].command', 12, 11],
    ['spec.replicas', 6, 1],
    ['nowhere.at.all', 1, 1],
  ])('the field %s, or its nearest existing parent, is located at %i:%i', (field, line, column) => {
    expect(parse(job)[0]?.place(field)).toMatchObject({ file: 'a.yaml', line, column });
  });

  it.each([
    ['a map that is not closed', 'kind: Job\nmetadata: {name: web\n', 'a.yaml:3:1: '],
    ['a tab as indentation', 'kind: Job\nmetadata:\n\tname: web\n', 'a.yaml:3:1: '],
    ['a key given twice', 'kind: Job\nmetadata:\n  name: a\n  name: b\n', 'a.yaml:4:3: duplicate key'],
    ['a key given twice in JSON', '{"kind": "Job",\n "kind": "Task"}', 'a.yaml:2:2: duplicate key'],
    [
      'an alias to nothing',
      `${job}extra: *nothing\n`,
      'a.yaml:14:8: anchor &nothing is not defined before this alias',
    ],
    ['an alias that contains itself', `${job}extra: &a [*a]\n`, 'a.yaml:1:1: a YAML alias refers to itself'],
    ['a list as key', `${job}? [a, b]\n: c\n`, 'a.yaml:14:3: a key must be a string'],
    ['infinity', `${job}extra: .inf\n`, 'a.yaml:14:8: is not a finite number'],
    ['text', 'hello\n', 'a.yaml:1:1: expected an object'],
    ['a list of texts', '- a\n- b\n', 'a.yaml:1:3: expected an object'],
    ['no apiVersion', 'kind: Job\nmetadata: {name: a}\n', 'a.yaml:1:1: apiVersion is missing'],
    ['no kind', 'apiVersion: v1\nmetadata: {name: a}\n', 'a.yaml:1:1: kind is missing'],
    ['a kind that is a number', 'apiVersion: v1\nkind: 7\n', 'a.yaml:2:1: kind must be a string'],
    ['no metadata', 'apiVersion: v1\nkind: Job\n', 'a.yaml:1:1: metadata.name is missing'],
    [
      'no name',
      'apiVersion: v1\nkind: Job\nmetadata:\n  labels: {}\n',
      'a.yaml:3:1: metadata.name is missing',
    ],
    [
      'a name that is a number',
      'apiVersion: v1\nkind: Job\nmetadata:\n  name: 123\n',
      'a.yaml:4:3: metadata.name must be a string: write "123" in quotes',
    ],
    [
      'a name with a leading zero',
      'apiVersion: v1\nkind: Job\nmetadata:\n  name: 0123\n',
      'must be a string: write "0123" in quotes',
    ],
    [
      'a comment of another language',
      '// mine\nkind: Job\n',
      'a.yaml:1:1: expected KEY: VALUE (comments begin with #)',
    ],
    ['a colon in a command', 'test: echo "a: b"\n', 'a.yaml:1:7: a value cannot contain ": " unless'],
    ['the fence of a web page', '```yaml\nkind: Job\n```\n', 'this line is Markdown, not YAML'],
    [
      'a no-break space',
      'apiVersion: v1\nkind:\u00a0Job\nmetadata: {name: a}\n',
      'column 6 contains the invisible character U+00A0: replace it with a space',
    ],
    [
      'metadata that is text',
      'apiVersion: v1\nkind: Job\nmetadata: web\n',
      'a.yaml:3:1: metadata must be an object',
    ],
    ['a hundred thousand brackets', '['.repeat(100_000), 'nested too deeply'],
    ['two hundred levels', `${job}extra: ${'['.repeat(200)}${']'.repeat(200)}\n`, 'nested too deeply'],
    ['the second document', `${job}---\nkind: Job\n`, 'a.yaml:15:1: apiVersion is missing'],
  ])('%s is rejected with its location', (_what, text, message) => {
    expect(failureOf(text)).toContain(message);
  });

  it('an error shows the offending line with a caret under the column', () => {
    expect(failureOf('kind: Job\nmetadata:\n  name: a\n  name: b\n')).toBe(
      'a.yaml:4:3: duplicate key\n    4 |   name: b\n      |   ^',
    );
  });

  it('exponentially expanding aliases are rejected before they exhaust memory', () => {
    const levels = 'bcdefghij'.split('').map((name, at) => {
      const before = 'abcdefghi'[at];
      return `${name}: &${name} [${Array.from({ length: 9 }, () => `*${before}`).join(',')}]\n`;
    });
    expect(failureOf(`${job}a: &a [x]\n${levels.join('')}`)).toContain('aliases are expanded too many times');
  });

  it('invalid UTF-8 is rejected with its line number', () => {
    expect(failureOf(Buffer.from('name: a\nname: caf\xe9\n', 'latin1'))).toBe(
      'a.yaml: is not UTF-8 text (line 2): save it as UTF-8',
    );
  });

  it('an 11 MiB file is rejected without being parsed', () => {
    expect(failureOf(Buffer.alloc(11 * 1024 * 1024, 'a'))).toBe('a.yaml: larger than 10 MiB');
  });

  it('a __proto__ key remains an ordinary key, so that the server can reject it', () => {
    const [manifest] = parse('{"apiVersion":"v1","kind":"Job","metadata":{"name":"p"},"__proto__":{"x":1}}');
    expect(JSON.stringify(manifest?.object)).toContain('"__proto__":{"x":1}');
  });

  it('field paths are split into their keys', () => {
    expect(fieldSegments('spec.containers[0].env')).toEqual(['spec', 'containers', '0', 'env']);
    expect(fieldSegments('metadata.labels[a.b/c]')).toEqual(['metadata', 'labels', 'a.b/c']);
  });
});
