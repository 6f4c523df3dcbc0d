import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import type { Node } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { CommandContext } from '../../../cli/command.ts';
import { workOnNodes } from '../../../cli/images/node-work.ts';
import { VirtualClock } from '../../../lib/clock.ts';

const node = (name: string): Node => ({ metadata: { name } }) as Node;

/** Runs an operation on fake nodes, which respond with the given lines, one per second. */
function work(answers: Record<string, readonly object[]>) {
  const clock = new VirtualClock();
  let [out, err] = ['', ''];
  const requestNode = async ({ metadata }: Node) =>
    Readable.from(
      (async function* () {
        for (const line of answers[metadata.name] ?? []) {
          await new Promise<void>((resolve) => clock.after(1000, resolve));
          yield Buffer.from(`${JSON.stringify(line)}\n`);
        }
      })(),
    );
  const io = { out: (text: string) => (out += text), err: (text: string) => (err += text) };
  const context = { clock, io, session: async () => ({ requestNode }) } as unknown as CommandContext;
  const done = workOnNodes<{ name: string }>(context, {
    groups: [[node('n1')], [node('n2'), node('n3')]],
    what: 'app.tar',
    request: () => ({ method: 'PUT', path: '/images' }),
    onDone: ({ name }, nodes) => (out += `${name} on ${nodes.length}\n`),
  });
  return { clock, done, said: () => ({ out, err }) };
}

it('nodes work in parallel and report progress during long operations', async () => {
  const steps = ['1Mi of 9Mi sent', '5Mi of 9Mi sent', 'unpacking image'].map((progress) => ({ progress }));
  const { clock, done, said } = work({ n1: [...steps, { name: 'app' }], n2: [...steps, { name: 'app' }] });
  for (let second = 0; second < 8; second++) await clock.advance(1000);
  await done;
  expect(said().out).toBe('app on 1\napp on 2\n');
  expect(said().err).toMatch(/^app\.tar: n1 \d.* sent; n2,n3 \d.* sent\n/);
});

it('a failing node is named in the error and does not block other nodes', async () => {
  const error = new ApiError('InsufficientStorage', 'the disk is full').toStatus();
  const { clock, done, said } = work({ n1: [{ error }], n2: [{ name: 'app' }] });
  const refused = expect(done).rejects.toMatchObject({
    reason: 'InsufficientStorage',
    message: 'app.tar: n1: the disk is full',
  });
  for (let second = 0; second < 4; second++) await clock.advance(1000);
  await refused;
  expect(said().out).toBe('app on 2\n');
});
