import { expect, it } from 'vitest';
import { canonicalName, matchesImage, patternError } from '../../../../api/kinds/images/image-patterns.ts';
import { parseReference } from '../../../../api/kinds/tasks/image-reference.ts';

it.each([
  ['docker.io/library/nginx', 'nginx:1', true],
  ['docker.io/library/nginx', 'Docker.IO/nginx', true],
  ['docker.io/library/*', 'registry-1.docker.io:443/library/nginx', true],
  ['ghcr.io/acme/**', 'GHCR.io:0443/acme/a/b', true],
  ['*.example.com/**', 'eu.example.com/a', true],
  ['**', 'localhost:5000/a', true],
  ['ghcr.io/acme/*', 'ghcr.io/acme/a/b', false],
  ['ghcr.io/acme/**', 'ghcr.io/acme2/a', false],
  ['*.example.com/**', 'other.io/eu.example.com/a', false],
])('%s matches %s: %s', (pattern, image, expected) => {
  expect(patternError(pattern)).toBeUndefined();
  expect(matchesImage(pattern, canonicalName(parseReference(image)!))).toBe(expected);
});

it.each(['*', 'nginx', 'acme/*', 'docker.io/nginx', 'ghcr.io/a:1', 'ghcr.io:443/a', 'index.docker.io/**'])(
  'the pattern %s is rejected, because it would match nothing',
  (pattern) => expect(patternError(pattern)).toBeDefined(),
);
