/** Tests the exec, attach, cp, port-forward and run commands of gantry on a real cluster. */
import { createHash, randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { shellQuoted } from '../../../lib/shell-quote.ts';
import { eventually } from '../../kit/eventually.ts';
import { scratchPath } from '../../kit/scratch-path.ts';
import { builtCommand } from '../built-command.ts';
import type { LocalCluster } from '../local-cluster.ts';
import { TerminalSession } from '../terminal-session.ts';

const scratch = scratchPath('gantry-exec-');
const task = 'hello-0-0';

function gantry(...args: string[]): [string, string[]] {
  const [file, ...rest] = builtCommand(...args);
  return [file, rest];
}

const gantryInShell = (): string => builtCommand().map(shellQuoted).join(' ');

const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

/** Returns the PIDs of host processes whose command line starts with `text`. */
function processesWith(text: string): string[] {
  return readdirSync('/proc').filter((pid) => {
    if (!/^\d+$/.test(pid)) return false;
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ').startsWith(text);
    } catch {
      return false;
    }
  });
}

export function execSuite(cluster: LocalCluster): void {
  const spawn = (...args: string[]) =>
    execa(...gantry(...args), { env: cluster.environment, reject: false, buffer: false });

  beforeAll(async () => {
    mkdirSync(scratch, { mode: 0o700 });
    await cluster.succeed('apply', '-f', 'manifests/01-service.yaml');
    await cluster.succeed('wait', 'job/hello', '--for=jsonpath={.status.readyReplicas}=2', '--timeout=180s');
    // Each task uses a host port and there are two nodes, so the third task stays pending.
    await cluster.succeed('scale', 'job', 'hello', '--replicas', '3');
    await eventually(
      'the third task is there',
      async () => (await cluster.gantry(['get', 'task', 'hello-2-0'])).exitCode === 0,
    );
  });
  afterAll(() => rmSync(scratch, { recursive: true, force: true }));

  it("exec prints the command's output and exits with its code", async () => {
    const command = 'echo "out of $GANTRY_TASK_NAME"; echo err >&2; exit 3';
    const { exitCode, stdout, stderr } = await cluster.gantry(['exec', task, '--', 'sh', '-c', command]);
    expect({ exitCode, stdout }).toEqual({ exitCode: 3, stdout: `out of ${task}` });
    expect(stderr).toBe('err\ncommand terminated with exit code 3');
  });

  it('exec -i forwards standard input until EOF', async () => {
    const { exitCode, stdout } = await cluster.gantry(['exec', '-i', 'job/hello', '--', 'cat'], {
      input: 'hello\nthere',
    });
    expect({ exitCode, stdout }).toEqual({ exitCode: 0, stdout: 'hello\nthere' });
  });

  it.each([
    ['a command that does not exist', [task, '--', 'nope'], 127, /executable file not found/],
    ['a task that does not exist', ['gone-0-0', '--', 'ls'], 1, /"gone-0-0" not found/],
    ['a container it does not have', [task, '-c', 'other', '--', 'ls'], 1, /container other is not valid/],
    ['a task without a node', ['hello-2-0', '--', 'ls'], 1, /not bound to a node/],
    ['no command', [task], 2, /specify a command to run/],
  ])('exec reports %s', async (_case, args, code, message) => {
    const { exitCode, stderr } = await cluster.gantry(['exec', ...args]);
    expect(exitCode).toBe(code);
    expect(stderr).toMatch(message);
  });

  it('exec streams 50 MB in and out unchanged', async () => {
    const bytes = randomBytes(50 * 1024 * 1024);
    const { stdout, exitCode } = await execa(...gantry('exec', '-i', task, '--', 'cat'), {
      env: cluster.environment,
      input: bytes,
      encoding: 'buffer',
      maxBuffer: 100_000_000,
    });
    expect(exitCode).toBe(0);
    expect(sha256(stdout)).toBe(sha256(bytes));
  });

  it('a killed client leaves no process in the container', async () => {
    const client = spawn('exec', task, '--', 'sh', '-c', 'sleep 98765 & sleep 98766');
    await eventually('both sleep', () => processesWith('sleep 9876').length === 2);
    client.kill('SIGKILL');
    await eventually('both are gone', () => processesWith('sleep 9876').length === 0);
    await client;
  });

  it('Ctrl-C terminates the client and the command', async () => {
    const client = spawn('exec', task, '--', 'sleep', '98763');
    await eventually('it runs', () => processesWith('sleep 98763').length === 1);
    client.kill('SIGINT');
    expect((await client).exitCode).toBe(130);
    await eventually('it is gone', () => processesWith('sleep 98763').length === 0);
  });

  it('a killed client is detected even while it sends to a command that does not read', {
    tags: ['release'],
  }, async () => {
    const client = execa(...gantry('exec', '-i', task, '--', 'sleep', '98764'), {
      env: cluster.environment,
      reject: false,
      inputFile: '/dev/zero',
    });
    await eventually('it runs', () => processesWith('sleep 98764').length === 1);
    await sleep(systemClock, 2000);
    client.kill('SIGKILL');
    await eventually('it is gone', () => processesWith('sleep 98764').length === 0);
    await client;
  });

  it('a command is killed when its task is deleted', async () => {
    const client = cluster.gantry(['exec', task, '--', 'sleep', '98767']);
    await eventually('it runs', () => processesWith('sleep 98767').length === 1);
    await cluster.succeed('delete', 'task', task, '--now');
    expect((await client).exitCode).toBe(137);
    await cluster.succeed('wait', 'job/hello', '--for=jsonpath={.status.readyReplicas}=2', '--timeout=180s');
  });

  it('exec -it passes the terminal size and Ctrl-C to the command', async () => {
    const person = new TerminalSession(`${gantryInShell()} exec -it job/hello -- sh`, cluster.environment);
    await person.sees('/ # ');
    await person.sees('41 133', 'stty size\n');
    person.type('sleep 98768\n');
    await eventually('it sleeps', () => processesWith('sleep 98768').length === 1);
    person.type('\u0003');
    await person.sees('^C');
    await eventually('it is interrupted', () => processesWith('sleep 98768').length === 0);
    person.type('exit 9\n');
    await person.sawEnd(9);
  });

  it('attach sends input, leaves the process running on detach, and works after an agent restart', async () => {
    const spec = (script: string, more: object): object => ({
      containers: [{ name: 'main', command: ['sh', '-c', script], stdin: true, ...more }],
    });
    const job = (name: string, of: object): object => ({
      apiVersion: 'gantry.dev/v1',
      kind: 'Job',
      metadata: { name },
      spec: { type: 'Service', replicas: 1, template: { spec: of } },
    });
    const reader = job('reader', spec('echo early; while read x; do echo "got $x"; done; sleep 9999', {}));
    const shell = job('shell', spec('exec sh', { tty: true }));
    for (const each of [reader, shell])
      await cluster.gantry(['apply', '-f', '-'], { input: JSON.stringify(each) });
    for (const name of ['reader', 'shell'])
      await cluster.succeed(
        'wait',
        `job/${name}`,
        '--for=jsonpath={.status.readyReplicas}=1',
        '--timeout=180s',
      );

    const attached = async (text: string): Promise<void> => {
      const client = spawn('attach', '-i', 'reader-0-0');
      let seen = '';
      client.stdout.on('data', (chunk) => {
        seen += chunk;
      });
      client.stdin.write(`${text}\n`);
      await eventually(`it got ${text}`, () => seen === `got ${text}\n`);
      client.kill('SIGKILL');
      await client;
    };
    await attached('one');
    for (const [name, part] of Object.entries(cluster.parts.parts))
      if (name.startsWith('node')) process.kill(part.pid, 'SIGKILL');
    await eventually('another agent answers', async () => {
      const { exitCode } = await cluster.gantry(['exec', 'reader-0-0', '--', 'true']);
      return exitCode === 0;
    });
    await attached('two');

    const person = new TerminalSession(`${gantryInShell()} attach -it job/shell`, cluster.environment);
    await person.sees('Ctrl-P');
    await person.sees('41 133', 'stty size\r');
    person.type('\u0010\u0011');
    await person.sawEnd(0);
    const { items } = await cluster.json<{ items: Task[] }>(
      'get',
      'tasks',
      '-l',
      'gantry.dev/job in (reader,shell)',
    );
    expect(items.map(({ status }) => status.containerStatuses?.[0]?.restartCount)).toEqual([0, 0]);
    await cluster.succeed('delete', 'jobs', 'reader', 'shell', '--now');
  });

  it('cp copies a directory in and out unchanged, and a file into a directory', async () => {
    const source = join(scratch, 'site');
    mkdirSync(join(source, 'deep', 'er'), { recursive: true });
    writeFileSync(join(source, 'deep', 'er', 'index.html'), 'hello');
    writeFileSync(join(source, 'run.sh'), randomBytes(200_000), { mode: 0o755 });
    await cluster.succeed('cp', source, 'job/hello:/tmp/site');
    await cluster.succeed('cp', 'job/hello:/tmp/site', join(scratch, 'back'));
    await execa('diff', ['-r', source, join(scratch, 'back')]);
    await cluster.succeed('cp', 'job/hello:/tmp/site/run.sh', scratch);
    expect(readFileSync(join(scratch, 'run.sh'))).toEqual(readFileSync(join(source, 'run.sh')));
    const missing = await cluster.gantry(['cp', 'job/hello:/tmp/none', join(scratch, 'none')]);
    expect(missing.exitCode).toBe(1);
    expect(missing.stderr).toMatch(/No such file/);
  });

  it('cp rejects a path traversal in an archive from a container with a malicious tar', async () => {
    const evil = join(scratch, 'evil-tar');
    writeFileSync(evil, '#!/bin/sh\nexec cat /tmp/evil.tar\n', { mode: 0o755 });
    const archive = join(scratch, 'evil.tar');
    writeFileSync(join(scratch, 'payload'), 'x');
    await execa('tar', ['-cPf', archive, '--transform=s|.*|x/../../escaped|', join(scratch, 'payload')]);
    await cluster.succeed('cp', archive, 'job/hello:/tmp/evil.tar');
    const script = 'mv /bin/tar /bin/tar.real; cat > /bin/tar; chmod 755 /bin/tar';
    const { exitCode } = await cluster.gantry(['exec', '-i', 'job/hello', '--', 'sh', '-c', script], {
      input: readFileSync(evil),
    });
    expect(exitCode).toBe(0);
    const { exitCode: code, stderr } = await cluster.gantry(['cp', 'job/hello:/x', join(scratch, 'in', 'x')]);
    expect(code).toBe(1);
    expect(stderr).toMatch(/would write outside/);
    expect(readdirSync(scratch)).not.toContain('escaped');
  });

  it("port-forward reaches a task's server and reports a port that is closed", async () => {
    const forward = spawn('port-forward', 'job/hello', ':8080', ':81');
    let [told, errors] = ['', ''];
    forward.stdout.on('data', (chunk) => {
      told += chunk;
    });
    forward.stderr.on('data', (chunk) => {
      errors += chunk;
    });
    await eventually('both ports are open', () => told.trim().split('\n').length === 2);
    const [open, closed] = [...told.matchAll(/from (\S+) ->/g)].map(([, address]) => address);
    const answers = await Promise.all([1, 2, 3].map(async () => (await fetch(`http://${open}/`)).text()));
    expect(new Set(answers)).toEqual(new Set([expect.stringMatching(/^hello from hello-\d-\d\n$/)]));
    await expect(fetch(`http://${closed}/`)).rejects.toThrow();
    await eventually('it says why', () => errors.includes('failed to connect to port 81'));
    forward.kill('SIGINT');
    expect((await forward).exitCode).toBe(130);
  });

  describe('run', () => {
    const project = join(scratch, 'project');
    const run = (...args: string[]) => cluster.gantry(['run', '--cpu', '0.1', ...args], { cwd: project });
    const data = randomBytes(1024 ** 2);

    beforeAll(() => {
      mkdirSync(project);
      writeFileSync(join(project, 'data'), data);
      const script = '#!/bin/sh\nprintf "<%s>" "$@" "$SLURM_ARRAY_TASK_ID"; sha256sum data >&2; exit $CODE\n';
      writeFileSync(join(project, 'job.sh'), script, { mode: 0o755 });
    });

    it('runs an uploaded script with unchanged arguments, and returns its output and exit code', async () => {
      const args = ['$(CODE)', '$$', 'a "b"\nc', '--help'];
      const { exitCode, stdout, stderr } = await run(
        '--image',
        'busybox',
        '-e',
        'CODE=3',
        '--',
        './job.sh',
        ...args,
      );
      expect({ exitCode, stdout }).toEqual({ exitCode: 3, stdout: `<${args.join('><')}><>` });
      expect(stderr).toContain(`${sha256(data)}  data`);
    });

    it('passes piped input to every task, and to a program that reads only its start', async () => {
      const piped = (input: Buffer, ...args: string[]) =>
        cluster.gantry(['run', '--cpu', '0.1', '--no-upload', ...args], { input });
      const large = Buffer.concat([Buffer.from('first\n'), ...Array(8).fill(data)]);
      const [sorted, summed, first] = await Promise.all([
        piped(Buffer.from('b\na\n'), '--image', 'busybox', '--', 'sort'),
        piped(large, '--array', '0-1%1', '--', 'sha256sum'),
        piped(large, '--', 'head', '-n1'),
      ]);
      expect(sorted).toMatchObject({ exitCode: 0, stdout: 'a\nb' });
      expect(summed).toMatchObject({
        exitCode: 0,
        stdout: `[0] ${sha256(large)}  -\n[1] ${sha256(large)}  -`,
      });
      expect(first).toMatchObject({ exitCode: 0, stdout: 'first' });
    });

    it('prefixes the lines of each task of an array with its index', async () => {
      const { exitCode, stdout } = await run('--array', '1-3:2', '-e', 'CODE=0', '--', './job.sh');
      expect({ exitCode, lines: stdout.split('\n').sort() }).toEqual({
        exitCode: 0,
        lines: ['[1] <1>', '[3] <3>'],
      });
    });

    it('runs one task on each of --nodes, and stops the others when one fails', async () => {
      const script = 'echo "$RANK of $WORLD_SIZE"; [ "$RANK" = 0 ] && exec sleep 600; exit 5';
      const { exitCode, stdout, stderr } = await run('--nodes', '2', '--', 'sh', '-c', script);
      expect({ exitCode, stdout }).toEqual({ exitCode: 5, stdout: expect.stringContaining('[1] 1 of 2') });
      expect(stderr).toContain('task 1 exited with code 5');
    });

    it('exits with 127 if the program does not exist', async () => {
      const { exitCode, stderr } = await run('--no-upload', '--', 'no-such-program');
      expect({ exitCode, stderr }).toEqual({
        exitCode: 127,
        stderr: expect.stringContaining('no-such-program'),
      });
    });
  });
}
