// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of a Dockerfile
/** What a build decides before buildah runs. test/e2e/dockerfiles.test.ts compares the images with BuildKit's. */
import { expect, it } from 'vitest';
import { formatReference } from '../../../api/kinds/tasks/image-reference.ts';
import { guardStages } from '../../../operations/build/buildah-differences.ts';
import { parseDockerfile } from '../../../operations/build/dockerfile.ts';
import { evaluateDockerfile } from '../../../operations/build/evaluate.ts';
import type { LocalImage } from '../../../operations/build/stage.ts';
import { stepText } from '../../../operations/build/stage-text.ts';
import { expand } from '../../../operations/build/variables.ts';

async function planned(text: string, { minorVersion = 28, image = {} as Partial<LocalImage> } = {}) {
  const images: string[] = [];
  const target = await evaluateDockerfile(parseDockerfile(text), {
    buildArgs: { V: '2' },
    platform: 'arm64',
    imageOf: async (name) => {
      images.push(formatReference(name).replace(':latest', ''));
      return { id: 'id', platform: '', env: [], workdir: '', volumes: [], ports: [], triggers: [], ...image };
    },
  });
  const stages = guardStages({
    target,
    minorVersion,
    upgradeAdvice: 'upgrade',
    network: 'host',
    noCache: false,
    generation: undefined,
  });
  return { images, lines: stages.at(-1)!.steps.map((step) => stepText(step, new Map())) };
}

it.each([
  ['stages', 'from --platform=$BUILDPLATFORM node:22 as Build\nFROM unused\nFROM build', ['node:22']],
  ['a stage that is named after its image', 'FROM node AS node\nFROM node', ['node']],
  [
    'arguments',
    'ARG A="node" V=1\nARG B=${A}:$V\nFROM $B\nARG A=x\nFROM ${A}:${W:-lts}\nCOPY --from=0 x y',
    ['node:lts', 'node:2'],
  ],
  ['a predefined argument', 'FROM base-$TARGETARCH', ['base-arm64']],
  [
    'copies and mounts',
    'FROM a\nCOPY --from=b x y\nRUN --mount=from=c,target=/x ls --from=d',
    ['a', 'b', 'c'],
  ],
  ['continued lines', 'FROM \\ \r\n# note\r\n\r\n  a\r\nRUN echo \\\r\nFROM b', ['a']],
  ['another escape character', '# escape=`\nFROM `\n a\nWORKDIR c:\\\nFROM b', ['b']],
  ['a here-document', 'FROM a\nRUN python <<"END"\nfrom os import path\nEND', ['a']],
  ['text that is no here-document', 'FROM a\nRUN echo "a <<EOF b" $(( 1 << 2 ))\nFROM b', ['b']],
])('only the needed images are fetched for a Dockerfile with %s', async (_case, dockerfile, images) => {
  expect((await planned(dockerfile)).images).toEqual(images);
});

it.each([
  ['${V#v}', '1.2.3'],
  ['${V#*.} ${V##*.}', '2.3 3'],
  ['${V%.*} ${V%%.*}', 'v1.2 v1'],
  ['${V/a}', undefined],
  ['${V/./-} ${V//./-}', 'v1-2.3 v1-2-3'],
  ['${NONE:-"a }"$V} ${V:+x}${NONE+y} $ $NONE.', 'a }v1.2.3 x $ .'],
  ['"\'$V\'" \'"$V"\' \\$V', '\'v1.2.3\' "$V" $V'],
  ['${NONE:?set it}', undefined],
  ['${V', undefined],
])('%s expands to %s', (word, result) => {
  const expansion = (): string => expand(word, { values: new Map([['V', 'v1.2.3']]), escape: '\\' });
  if (result === undefined) expect(expansion).toThrow();
  else expect(expansion()).toBe(result);
});

it.each([
  ['RUN --network=none true', 30],
  ['ADD --checksum=sha256:0 https://files.invalid/a /', 33],
  ['HEALTHCHECK --start-interval=1s CMD true', 37],
  ['COPY --exclude=*.md . /', 38],
  ['COPY --parents a/b /', 40],
])('%s needs buildah 1.%i', async (instruction, minorVersion) => {
  const text = `FROM a\n\n${instruction}`;
  await expect(planned(text, { minorVersion: minorVersion - 1 })).rejects.toThrow(
    new RegExp(
      `^line 3 of the Dockerfile: .* needs buildah 1.${minorVersion}, and this machine has 1.${minorVersion - 1}; upgrade`,
    ),
  );
  expect((await planned(text, { minorVersion })).lines).toHaveLength(1);
  expect((await planned(`${text}\nFROM b`)).images).toEqual(['b']);
});

it.each([
  ['COPY --from=b --chmod=+x a /', 'does not support a relative mode'],
  ['COPY --chmod=+y a /', 'invalid mode "+y"'],
  ['ADD --unpack=true https://files.invalid/a.tar /', 'does not support ADD --unpack of a download'],
  ['ADD https://files.invalid/a.git?tag=1 /', 'cannot have a query'],
  ['RUN --mount=type=secret,id=a,env=A;B true', 'invalid variable name'],
  ['RUN <<END\ntrue', 'no closing line END'],
  ['ONBUILD RUN <<END\nEND', 'a here-document in ONBUILD'],
  ['CMD --help', 'CMD has no flag --help'],
  ['ECHO a', 'unknown instruction ECHO'],
  ['ENV A=1 2', 'ENV needs NAME=VALUE'],
  ['ENV A="1', 'a closing " is missing'],
  ['EXPOSE 2-1', 'invalid port "2-1"'],
  ['COPY --from=0 a b', 'depends on itself'],
  ['COPY --from=7 a b', 'no stage 7'],
  ['RUN --mount=type=cache true', 'needs a target'],
  ['RUN --mount=type=cache,target=/a,bind-propagation=rshared true', 'no option "bind-propagation"'],
  ['RUN --mount=type=cache,target=/a$COMMA true', 'has a comma'],
  [`ENV A=a\n${'ENV A=$A$A\n'.repeat(30)}`, 'longer than 1 MiB'],
])('%s is refused with its line', async (instruction, message) => {
  const result = planned(`FROM a\n${instruction}`, { minorVersion: 43, image: { env: ['COMMA=,id=../..'] } });
  await expect(result).rejects.toThrow(/^line \d+ of the Dockerfile: /);
  await expect(result).rejects.toThrow(message);
});

it.each([
  ['CMD ["node", "app.js"] # start', ['node', 'app.js']],
  ['ENTRYPOINT ["java"];', ['java']],
  ['VOLUME [ "/data" ] ; # see ["/other"]', ['/data']],
  ['COPY ["a] # \\"b", "/c"]# copy', ['a] # "b', '/c']],
  ['CMD [] # none', []],
  ['RUN [ "$A" ] && make', undefined],
  ['RUN [ "$A" ]; make', undefined],
  ['RUN [ -f a ] # check', undefined],
  ['CMD ["a" "b"]', undefined],
  ['CMD ["a", 1]', undefined],
])('the JSON list of %s is %j', (text, list) => {
  expect(parseDockerfile(text).instructions[0]!.list).toEqual(list);
});

it('a command that starts like a JSON list runs in the shell', async () => {
  const { lines } = await planned('FROM a\nRUN [ "$A" ] && make');
  expect(lines).toEqual([`RUN ${JSON.stringify(['/bin/sh', '-c', '[ "$A" ] && make'])}`]);
});

it('another frontend, and a trigger that would pass the guards, are refused', async () => {
  await expect(planned('# syntax=acme/cargo\nFROM a')).rejects.toThrow(
    'line 1 of the Dockerfile: the frontend',
  );
  const image = { triggers: ['RUN --mount=type=cache,id=../..,target=/a true'] };
  await expect(planned('# syntax=docker/dockerfile:1\nFROM a', { image })).rejects.toThrow(
    /line 2 .* trigger/,
  );
});

it('the ID of a cache never reaches buildah, even from a variable of the base image', async () => {
  const text = 'FROM a\nRUN --mount=type=cache,id=$UP/etc,target=/a --mount=type=cache,target=$UP/b true';
  expect((await planned(text, { image: { env: ['UP=../../..'] } })).lines).toEqual([
    expect.stringMatching(
      /^RUN --mount=type=cache,id=\w{64},target=\/a --mount=type=cache,target=\/b,id=\w{64} true$/,
    ),
  ]);
});

it("a wide range of ports fits into buildah's lines", async () => {
  const { lines } = await planned('FROM a\nEXPOSE 10000-20000/udp 10000');
  expect(lines.join(' ').match(/\d+\/\w+/g)).toHaveLength(10_002);
  expect(lines[0]).toMatch(/10000\/udp.*10000\/tcp/);
  expect(Math.max(...lines.map(({ length }) => length))).toBeLessThan(65_000);
});
