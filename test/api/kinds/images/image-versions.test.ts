import { expect, it } from 'vitest';
import {
  storedBytes,
  storedImageName,
  withoutReference,
  withVersion,
} from '../../../../api/kinds/images/image-versions.ts';
import type { ImageVersion } from '../../../../api/kinds/images/stored-image.ts';
import { dnsSubdomainError } from '../../../../api/meta/names.ts';

const version = (digest: string, tags: string[], manifests?: string[]): ImageVersion => ({
  digest,
  tags,
  manifests,
  sizeBytes: 1,
  pushTime: '',
});

it('similar repositories get different, valid object names', () => {
  const names = ['a-b', 'a/b', 'a_b', 'a.b', storedImageName('a/b'), 'a'.repeat(255)].map(storedImageName);
  expect(new Set(names).size).toBe(names.length);
  expect(names.filter(dnsSubdomainError)).toEqual([]);
});

it('a push moves the tag, and keeps the earlier version', () => {
  expect(withVersion([version('a', ['1']), version('b', ['2'])], version('b', ['1']))).toEqual([
    version('b', ['2', '1']),
    version('a', []),
  ]);
});

it('a version is deleted with its last tag, and takes the platforms that nothing else lists', () => {
  const others = [version('other', ['3'], ['arm']), version('arm', [])];
  const once = withoutReference(
    [version('index', ['1', '2'], ['x86', 'arm']), version('x86', []), ...others],
    '1',
  );
  expect(once).toHaveLength(4);
  expect(withoutReference(once, '2')).toEqual(others);
});

it('a layer that versions share counts once, and a multi-platform image adds nothing', () => {
  const base = { id: 'base', bytes: 1000 };
  const sized = (sizeBytes: number, rest: object = {}) => ({ ...version('a', []), sizeBytes, ...rest });
  const [first, second] = [sized(1010, { largeLayers: [base] }), sized(1020, { largeLayers: [base] })];
  expect(storedBytes([first, second, sized(2030, { manifests: [] }), sized(7)])).toBe(1037);
  expect(storedBytes([second])).toBe(1020);
});
