/**
 * Starts containers from an image of about 1 GiB in a local registry, through a whole Gantry cluster and through
 * containerd alone. The image consists of this Debian machine's files.
 *
 *   npm run bench -- images [--rounds 3]
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import type { Client } from '../../client/client.ts';
import { eventually } from '../../test/kit/eventually.ts';
import { TestRegistry } from '../../test/kit/registry.ts';
import { onLocalCluster, partsOf } from '../kit/local-cluster.ts';
import { percentile, type Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';

const steps = [
  { title: 'cold start', tag: 1, count: 1 },
  { title: 'after the top layer changed', tag: 2, count: 1 },
  { title: '50 containers at once', tag: 2, count: 50 },
];
/** The directories of /usr in each layer, with the MiB of their files to take. */
const layers = { bin: 150, lib: 450, include: 100, share: 300 };
const topLayerBytes = 5 * 2 ** 20;
const command = ['/app/busybox', 'test', '-s', '/app/data'];

/** Runs `command` in containers of the given names, and resolves when all have succeeded. */
type Start = (image: string, names: string[]) => Promise<unknown>;

export async function run(args: string[]): Promise<Table> {
  const rounds = Number(
    parseArgs({ args, options: { rounds: { type: 'string', default: '3' } } }).values.rounds,
  );
  if (!(rounds >= 1)) throw new UsageError('--rounds must be at least 1');
  const scratch = mkdtempSync(join(tmpdir(), 'gantry-images-'));
  const registry = new TestRegistry(scratch);
  try {
    await pushImages(await registry.up({ open: true }), scratch);
    const [ours, theirs]: [number[][], number[][]] = [[], []];
    for (let round = 0; round < rounds; round++) {
      ours.push(await withGantry(registry));
      theirs.push(await withContainerd(registry, join(scratch, `containerd-${round}`)));
      console.error(`Gantry ${ours.at(-1)}; containerd ${theirs.at(-1)}`);
    }
    const median = (results: number[][], at: number): number =>
      percentile(
        results.map((each) => each[at]!),
        0.5,
      );
    return {
      title: `Seconds until a container of a large image has run, median of ${rounds}`,
      columns: ['', 'Gantry', 'containerd', 'ratio'],
      rows: steps.map(({ title }, at) => [
        title,
        median(ours, at),
        median(theirs, at),
        median(ours, at) / median(theirs, at),
      ]),
    };
  } finally {
    await registry.down();
    rmSync(scratch, { recursive: true, force: true });
  }
}

async function pushImages(registry: TestRegistry, cwd: string): Promise<void> {
  const shell = (script: string, ...words: string[]) => execa('sh', ['-ec', script, ...words], { cwd });
  await shell('umoci init --layout oci; umoci new --image oci:base');
  for (const [directory, mebibytes] of Object.entries(layers)) {
    const { stdout } = await shell(
      `(echo usr; cd /; find "usr/$0" -size -60M -printf '%s %p\\n' | awk -v most="$1" '(sum += $1) < most * 2^20' | cut -d ' ' -f 2-) >names
tar -cf layer.tar -C / --no-recursion --no-unquote -T "$PWD/names"
umoci raw add-layer --image oci:base layer.tar
echo "$(wc -l <names) entries, $(du -m layer.tar | cut -f 1) MiB"`,
      directory,
      String(mebibytes),
    );
    console.error(`layer ${directory}: ${stdout}`);
  }
  mkdirSync(join(cwd, 'app'));
  for (const tag of ['1', '2']) {
    writeFileSync(join(cwd, 'app/data'), randomBytes(topLayerBytes));
    await shell(
      'cp /bin/busybox app; tar -cf layer.tar app; umoci raw add-layer --image oci:base --tag "$0" layer.tar',
      tag,
    );
    await registry.push(`oci:${cwd}/oci:${tag}`, `app:${tag}`);
  }
}

async function timeSteps({ host }: TestRegistry, start: Start): Promise<number[]> {
  const seconds: number[] = [];
  for (const [step, { tag, count }] of steps.entries()) {
    await execa('sync');
    const startMs = performance.now();
    await start(
      `${host}/app:${tag}`,
      Array.from({ length: count }, (_, at) => `step-${step}-${at}`),
    );
    seconds.push(Math.round(performance.now() - startMs) / 1000);
  }
  return seconds;
}

function withGantry(registry: TestRegistry): Promise<number[]> {
  return onLocalCluster(
    async ({ client, home }) => {
      // The node has a network namespace of its own, so a second process serves the registry's files there.
      const network = `--net=/proc/${partsOf(home).parts['node-n1']!.pid}/ns/net`;
      const server = execa(
        'nsenter',
        [network, 'docker-registry', 'serve', join(registry.directory, 'config.yml')],
        { stdio: 'ignore', reject: false },
      );
      try {
        const probe = [network, 'curl', '--cacert', registry.caFile, `https://${registry.host}/v2/`];
        await eventually('the registry answers', () => execa('nsenter', probe).catch(() => undefined));
        return await timeSteps(registry, (image, names) => runTasks(client, image, names));
      } finally {
        server.kill();
        await server;
      }
    },
    ['--nodes', '1'],
  );
}

async function runTasks(client: Client, image: string, names: string[]): Promise<void> {
  const namespace = 'default';
  const resources = { requests: { cpu: '10m', memory: '8Mi' } };
  const spec = {
    restartPolicy: 'Never' as const,
    containers: [{ name: 'main', image, command, resources }],
  };
  await Promise.all(names.map((name) => client.create(Task, { metadata: { namespace, name }, spec })));
  const left = new Set(names);
  for await (const { type, object } of client.watch(Task, {
    namespace,
    signal: AbortSignal.timeout(150_000),
  })) {
    if (type !== 'ADDED' && type !== 'MODIFIED') continue;
    const { reason = 'ContainerCreating', message } =
      object.status.containerStatuses?.[0]?.state?.waiting ?? {};
    assert.equal(reason, 'ContainerCreating', message);
    if (!isTerminal(object.status.phase)) continue;
    assert.equal(object.status.phase, 'Succeeded', JSON.stringify(object.status));
    if (left.delete(object.metadata.name) && left.size === 0) return;
  }
  assert.fail(`${[...left]} did not run`);
}

async function withContainerd(registry: TestRegistry, home: string): Promise<number[]> {
  const [config, socket] = [join(home, 'config.toml'), join(home, 'sock')];
  // containerd uses plain HTTP for a loopback address, unless a hosts file says otherwise.
  mkdirSync(join(home, registry.host), { recursive: true });
  writeFileSync(
    join(home, registry.host, 'hosts.toml'),
    `[host."https://${registry.host}"]\nca = ${JSON.stringify(registry.caFile)}\n`,
  );
  writeFileSync(
    config,
    'version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]\n',
  );
  const flags = [
    '--config',
    config,
    '--address',
    socket,
    '--root',
    join(home, 'root'),
    '--state',
    join(home, 'state'),
  ];
  const daemon = execa('containerd', flags, { stdio: 'ignore', reject: false });
  const ctr = (...words: string[]) =>
    execa('ctr', ['--address', socket, '--namespace', 'gantry-bench', ...words], { stdin: 'ignore' });
  try {
    await eventually('containerd answers', () => ctr('version').catch(() => undefined));
    return await timeSteps(registry, async (image, names) => {
      if (names.length === 1) await ctr('image', 'pull', '--hosts-dir', home, image);
      await Promise.all(
        names.map((name) => ctr('run', '--rm', '--net-host', '--seccomp', image, name, ...command)),
      );
    });
  } finally {
    daemon.kill();
    await daemon;
  }
}
