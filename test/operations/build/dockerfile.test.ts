// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of a Dockerfile
import { expect, it } from 'vitest';
import { baseImagesOf, firstHeredocLine } from '../../../operations/build/dockerfile.ts';

it.each([
  ['stages', 'from --platform=$BUILDPLATFORM node:22 as Build\nFROM build\nFROM scratch', ['node:22']],
  ['a stage that is named after its image', 'FROM node AS node\nFROM node', ['node']],
  [
    'arguments',
    'ARG A="node" V=1\nARG B=${A}:$V\nFROM $B\nARG A=x\nFROM ${A}:${W:-lts}',
    ['node:2', 'node:lts'],
  ],
  ['an unknown variable', 'FROM base-$TARGETARCH', ['base-$TARGETARCH']],
  [
    'copies and mounts',
    'FROM a\nCOPY --from=0 x y\nCOPY --from=b x y\nRUN --mount=from=c,target=/x ls --from=d',
    ['a', 'b', 'c'],
  ],
  ['continued lines', 'FROM \\ \r\n# note\r\n\r\n  a\r\nRUN echo \\\r\nFROM b', ['a']],
  ['another escape character', '# escape=`\nFROM `\n a\nWORKDIR c:\\\nFROM b', ['a', 'b']],
  ['a here-document', 'FROM a\nRUN python <<"END"\nfrom os import path\nEND\nFROM b', ['a', 'b']],
])('base images are found in a Dockerfile with %s', (_case, dockerfile, images) => {
  expect(baseImagesOf(dockerfile, { V: '2' }).map(({ image }) => image)).toEqual(images);
});

it('a here-document is reported with its line, and quoted text is not one', () => {
  expect(firstHeredocLine('FROM a\n\nRUN echo "a <<EOF b"\nCOPY <<EOF /x\ntext\nEOF')).toBe(4);
});
