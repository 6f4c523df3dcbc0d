/**
 * Measures the time from saving a file until a small Node.js service serves the new response on localhost, with
 * `gantry up --watch`. The file is saved as many editors do it, by renaming a temporary one.
 */
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { sleep, systemClock } from '../../lib/clock.ts';
import { poll } from '../../lib/poll.ts';
import { freePorts } from '../../test/kit/free-port.ts';
import { buildNodeImage, nodeImage } from '../../test/kit/node-image.ts';
import { gantry, onLocalCluster } from '../kit/local-cluster.ts';
import { percentile, type Table } from '../kit/table.ts';

const serverOf = (text: string): string => `process.on('SIGTERM', () => process.exit());
require('node:http').createServer((request, response) => response.end('${text}')).listen(3000);
`;

const cases = [
  { label: 'sync, with node --watch', name: 'sync', command: 'node --watch server.js', action: 'sync' },
  { label: 'sync+restart', name: 'restart', command: 'node server.js', action: 'sync+restart' },
  { label: 'rebuild', name: 'rebuild', command: 'node server.js', action: 'rebuild' },
];

/** The pause between two saves, in which the service finishes starting. */
const pauseMs = 1000;

export async function run(args: string[]): Promise<Table> {
  const saves = Number(
    parseArgs({ args, options: { saves: { type: 'string', default: '10' } } }).values.saves,
  );
  const scratch = mkdtempSync(join(tmpdir(), 'gantry-bench-'));
  try {
    const rows = await onLocalCluster(async ({ env }) => {
      await execa(gantry, ['image', 'load', await buildNodeImage(scratch)], { env });
      return measure(scratch, { ...env, XDG_CACHE_HOME: join(scratch, 'cache') }, saves);
    });
    return {
      title: `Seconds from saving a file until the new response is served (3 nodes, ${saves} saves)`,
      columns: ['action', 'best', 'median', 'worst'],
      rows,
      notes: ['The target for sync is 1 s.'],
    };
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

async function measure(scratch: string, env: Record<string, string>, saves: number): Promise<Table['rows']> {
  const ports = await freePorts(cases.length);
  const project = join(scratch, 'shop');
  const services = cases.map(({ name, command, action }, index) => {
    mkdirSync(join(project, name), { recursive: true });
    writeFileSync(join(project, name, 'Dockerfile'), `FROM ${nodeImage}\nWORKDIR /app\nCOPY server.js .\n`);
    writeFileSync(join(project, name, 'server.js'), serverOf('0'));
    const watch = [{ path: name, action, ...(action !== 'rebuild' && { target: '/app' }) }];
    return [name, { build: name, command, ports: [`${ports[index]}:3000`], develop: { watch } }];
  });
  writeFileSync(join(project, 'compose.yaml'), JSON.stringify({ services: Object.fromEntries(services) }));
  const watcher = execa(gantry, ['up', '--name', 'bench', '--watch'], {
    cwd: project,
    env,
    all: true,
    reject: false,
  });
  const rows: Table['rows'] = [];
  try {
    for (const port of ports) await served(port, '0');
    for (const [index, { label, name }] of cases.entries()) {
      const seconds: number[] = [];
      for (let version = 1; version <= saves; version++) {
        await sleep(systemClock, pauseMs);
        const startMs = performance.now();
        writeFileSync(join(project, name, 'server.js~'), serverOf(`${version}`));
        renameSync(join(project, name, 'server.js~'), join(project, name, 'server.js'));
        await served(ports[index]!, `${version}`);
        seconds.push((performance.now() - startMs) / 1000);
      }
      rows.push([label, Math.min(...seconds), percentile(seconds, 0.5), Math.max(...seconds)]);
    }
    return rows;
  } finally {
    watcher.kill('SIGINT');
    const { all } = await watcher;
    if (rows.length < cases.length) console.error(all);
  }
}

async function served(port: number, text: string): Promise<void> {
  const options = () => ({ headers: { connection: 'close' }, signal: AbortSignal.timeout(250) });
  const isServed = (): Promise<boolean> =>
    fetch(`http://127.0.0.1:${port}`, options())
      .then(async (response) => (await response.text()) === text)
      .catch(() => false);
  if (!(await poll(isServed, { clock: systemClock, intervalMs: 20, timeoutMs: 90_000 })))
    throw new Error(`port ${port} did not serve version ${text}`);
}
