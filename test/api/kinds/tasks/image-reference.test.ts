import { describe, expect, it } from 'vitest';
import { normalReference, parseReference, pinToDigest } from '../../../../api/kinds/tasks/image-reference.ts';

const digest = `sha256:${'a'.repeat(64)}`;

describe('the normal form of an image name', () => {
  it.each([
    ['busybox', 'busybox:latest'],
    ['busybox:latest', 'busybox:latest'],
    ['library/busybox', 'busybox:latest'],
    ['docker.io/busybox', 'busybox:latest'],
    ['index.docker.io/library/busybox', 'busybox:latest'],
    ['docker.io/team/app:1', 'team/app:1'],
    ['docker.io/library/team/app:1', 'library/team/app:1'],
    ['docker.io/v1.example/app:1', 'docker.io/v1.example/app:1'],
    ['registry.example:5000/app', 'registry.example:5000/app:latest'],
    ['registry.example/a/b:2.0', 'registry.example/a/b:2.0'],
    ['[::1]:5000/app', '[::1]:5000/app:latest'],
    ['Intranet/app', 'Intranet/app:latest'],
    ['a---b/c__d:1', 'a---b/c__d:1'],
    [`app@${digest}`, `app@${digest}`],
    [`app:1@${digest}`, `app@${digest}`],
    [`app@sha512:${'b'.repeat(128)}`, `app@sha512:${'b'.repeat(128)}`],
  ])('of %s is %s', (text, normal) => {
    expect(normalReference(text)).toBe(normal);
    expect(normalReference(normal)).toBe(normal);
  });

  it.each([
    '',
    ' busybox',
    '-rm',
    '--help',
    '/etc/passwd',
    '../x',
    'a b',
    'UPPER',
    'a:',
    'a..b',
    'a@sha256:12',
    `a@sha512:${'a'.repeat(64)}`,
    'dir:/etc',
    '<your-image>',
    'registry.example:port/app',
    '[::1/app',
    'x'.repeat(600),
  ])('is undefined for the invalid reference %j', (text) => {
    expect(normalReference(text)).toBeUndefined();
  });
});

describe('an image name', () => {
  it.each([
    ['busybox:latest', { registry: 'docker.io', repository: 'library/busybox', tag: 'latest' }],
    ['team/app:1', { registry: 'docker.io', repository: 'team/app', tag: '1' }],
    ['localhost/app:1', { registry: 'localhost', repository: 'app', tag: '1' }],
    ['127.0.0.1:5000/a/b:1', { registry: '127.0.0.1:5000', repository: 'a/b', tag: '1' }],
    ['[fe80::1]/a', { registry: '[fe80::1]', repository: 'a', tag: 'latest' }],
    [`127.0.0.1:5000/a@${digest}`, { registry: '127.0.0.1:5000', repository: 'a', digest }],
    [`127.0.0.1:5000/a:1@${digest}`, { registry: '127.0.0.1:5000', repository: 'a', digest }],
  ])('%s is parsed into registry, repository, and tag or digest', (text, parts) => {
    expect(parseReference(text)).toEqual(parts);
  });

  it('is pinned to a digest without its tag', () => {
    for (const text of ['127.0.0.1:5000/a:1', `127.0.0.1:5000/a:1@sha256:${'b'.repeat(64)}`])
      expect(pinToDigest(parseReference(text)!, digest)).toBe(`127.0.0.1:5000/a@${digest}`);
  });
});
