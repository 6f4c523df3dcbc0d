/**
 * Measures `gantry build` after one source file has changed, with each builder. The Dockerfile has the usual form of a
 * Node.js service, and its base image contains Node.js.
 */
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { offlineUnlessIsolated } from '../../test/kit/isolated-network.ts';
import { gantry } from '../kit/local-cluster.ts';
import { percentile, type Table } from '../kit/table.ts';

const files = {
  'base/Dockerfile': 'FROM scratch\nCOPY busybox node /bin/\nRUN ["/bin/busybox", "--install", "-s", "/bin"]',
  'app/Dockerfile':
    'FROM base\nWORKDIR /app\nCOPY package.json .\nRUN mkdir node_modules\nCOPY . .\nCMD ["node", "main.js"]',
  'app/package.json': '{}',
};

export async function run(args: string[]): Promise<Table> {
  const runs = Number(parseArgs({ args, options: { runs: { type: 'string', default: '5' } } }).values.runs);
  const scratch = mkdtempSync(join(tmpdir(), 'gantry-bench-'));
  const path = (name: string): string => join(scratch, name);
  const env = { GANTRY_HOME: path('home'), KUBECONFIG: path('kubeconfig'), XDG_CACHE_HOME: path('cache') };
  const timeBuild = async (name: string, builder: string): Promise<number> => {
    writeFileSync(path('app/main.js'), `// ${performance.now()}`);
    const startMs = performance.now();
    await execa(gantry, ['build', '-t', name, path(name)], { env: { ...env, GANTRY_BUILDER: builder } });
    return (performance.now() - startMs) / 1000;
  };
  const rows: Table['rows'] = [];
  try {
    for (const name of ['base', 'app']) mkdirSync(path(name));
    for (const [name, text] of Object.entries(files)) writeFileSync(path(name), text);
    copyFileSync(process.execPath, path('base/node'));
    copyFileSync((await execa('which', ['busybox'])).stdout, path('base/busybox'));
    await execa(gantry, ['up', ...offlineUnlessIsolated, '--name', 'bench', '--nodes', '1'], { env });
    await timeBuild('base', 'local');
    for (const builder of ['local', 'cluster']) {
      const first = await timeBuild('app', builder);
      const seconds: number[] = [];
      for (let index = 0; index < runs; index++) seconds.push(await timeBuild('app', builder));
      rows.push([builder, first, Math.min(...seconds), percentile(seconds, 0.5), Math.max(...seconds)]);
    }
  } finally {
    await execa(gantry, ['down', '--delete-volumes', '--name', 'bench'], { env, reject: false });
    rmSync(scratch, { recursive: true, force: true });
  }
  return {
    title: `Seconds for gantry build after one file has changed (${runs} runs)`,
    columns: ['builder', 'first build', 'best', 'median', 'worst'],
    rows,
  };
}
