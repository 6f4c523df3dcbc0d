import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import { boundedCommand } from '../../nodeagent/bounded-command.ts';
import { runCommand, toolEnvironment, tryCommand } from '../../nodeagent/command.ts';
import { dial } from '../../nodeagent/probes/dial.ts';
import { runStartCommand, tryStartCommand } from '../../nodeagent/start-command.ts';
import { linux, needs, root } from '../kit/prerequisites.ts';

describe.each([
  { name: 'tryCommand', attempt: tryCommand, run: runCommand },
  { name: 'tryStartCommand', attempt: tryStartCommand, run: runStartCommand },
])('$name', ({ attempt, run }) => {
  it('kills a frozen tool at the timeout', async () => {
    const outcome = await attempt('sh', ['-c', 'kill -STOP $$'], { timeoutMs: 100 });
    expect(outcome).toMatchObject({ exitCode: undefined, stderr: 'timed out after 100 ms' });
  });

  it("does not wait for the tool's children after the timeout", async () => {
    const script = '(while echo x; do sleep 0.1; done) 2>/dev/null & wait';
    const outcome = await attempt('sh', ['-c', script], { timeoutMs: 300 });
    expect(outcome).toMatchObject({ exitCode: undefined, stderr: 'timed out after 300 ms' });
  });

  it('stops the tool when the signal aborts', async () => {
    const outcome = await attempt('sleep', ['600'], { signal: AbortSignal.timeout(50) });
    expect(outcome).toEqual({ exitCode: undefined, stdout: '', stderr: 'The operation was aborted' });
  });

  it('passes input and output unchanged', async () => {
    expect(await run('cat', [], { input: Buffer.from([0xff, 10]), encoding: 'latin1' })).toBe('\xff\n');
    expect(await run('cat', [], { input: 'é\n' })).toBe('é\n');
    expect(await run('cat', [])).toBe('');
    expect(await run('true', [], { input: Buffer.alloc(2 ** 22) })).toBe('');
  });

  it("hides the agent's environment", async () => {
    expect(await run('env', [])).toBe(`PATH=${toolEnvironment.PATH}\nLC_ALL=C\n`);
  });

  it('reports why a tool failed', async () => {
    await expect(run('sh', ['-c', 'echo no >&2; exit 3'])).rejects.toThrow(/^sh -c: no$/);
    expect(await attempt('false', ['a'])).toEqual({
      exitCode: 1,
      stdout: '',
      stderr: 'Command failed: false a\n',
    });
    expect(await attempt('no-such-tool', [])).toEqual({
      exitCode: undefined,
      stdout: '',
      stderr: 'spawn no-such-tool ENOENT',
    });
  });
});

describe('boundedCommand', () => {
  const run = (command: string, args: string[], signal = new AbortController().signal) =>
    boundedCommand(command, args, { signal, maxBytes: 3, env: toolEnvironment });

  it('keeps the beginning of the output, and reports a signal as a shell does', async () => {
    expect(await run('sh', ['-c', 'echo abcdef; kill $$'])).toEqual({ exitCode: 143, output: 'abc' });
  });

  it('has no exit code for a command that is missing or aborted', async () => {
    expect(await run('no-such-tool', [])).toEqual({
      exitCode: undefined,
      output: 'spawn no-such-tool ENOENT',
    });
    expect(await run('sleep', ['600'], AbortSignal.timeout(50))).toEqual({ exitCode: undefined, output: '' });
  });
});

it('dial relays both directions through a network namespace', needs(linux, root), async () => {
  const server = createServer((socket) => {
    socket.write('hello ');
    socket.once('data', (data) => socket.end(data));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const peer = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const connect = () => dial(peer, new AbortController().signal, `/proc/${process.pid}/ns/net`);
  const stream = await connect();
  stream.end('again');
  expect(Buffer.concat(await stream.toArray()).toString()).toBe('hello again');
  await once(server.close(), 'close');
  await expect(connect()).rejects.toThrow(/ECONNREFUSED/);
});
