/** Builds the simulation as one file. A bundle loads no code while it runs, which would depend on real time. */
import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { root } from '../structure/source-tree.ts';
import type { RevertedFix } from './reverted-fixes.ts';

/** The functions that world/external-programs.ts replaces. All other code is the product's own. */
const modelled: Record<string, string[]> = {
  'controllers/applications/sleep/check.ts': ['haveRefsChanged'],
  'controllers/networking/ingress/proxy/self-signed.ts': ['selfSigned'],
  'controllers/toolkit/operator-program.ts': ['programProblem', 'runProgram'],
  'lib/in-turns.ts': ['nextSlice'],
  'nodeagent/command.ts': ['tryCommand'],
  'nodeagent/fence/guard.ts': ['ensureGuard'],
  'nodeagent/shared-libraries.ts': ['sharedLibrariesOf'],
  'nodeagent/start-command.ts': ['tryStartCommand'],
  'nodeagent/stats/listening-ports.ts': ['listeningPortsOf'],
  'nodeagent/volumes/host-root.ts': ['openNodePath'],
  'nodeagent/volumes/plugins/host-path.ts': ['openWhole'],
  'nodeagent/volumes/point-in-time/make-view.ts': ['makeView'],
  'operations/apps/render/run-tool.ts': ['runTool'],
};

function withModel(text: string, name: string): string {
  const changed = text.replace(
    new RegExp(`(?:export )?((?:async )?function )${name}\\(`),
    `$1replaced_${name}(`,
  );
  if (changed === text) throw new Error(`the function ${name} has moved; update test/simulation/bundle.ts`);
  const models = JSON.stringify(join(import.meta.dirname, 'world/external-programs.ts'));
  return `${changed}\nimport { ${name} } from ${models};\nexport { ${name} };`;
}

function withFault(text: string, { fixed, faulty }: RevertedFix['edits'][number]): string {
  const parts = text.split(fixed);
  if (parts.length !== 2) throw new Error(`expected once, for test/simulation/reverted-fixes.ts: ${fixed}`);
  return parts.join(faulty);
}

export async function bundleSimulation(outfile: string, reverted?: RevertedFix): Promise<void> {
  const edits: Plugin = {
    name: 'simulation',
    setup(bundler) {
      bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const file = relative(root, path);
        const faults = reverted?.edits.filter((edit) => edit.file === file) ?? [];
        const text = faults.reduce(withFault, readFileSync(path, 'utf8'));
        return { contents: (modelled[file] ?? []).reduce(withModel, text), loader: 'ts' };
      });
    },
  };
  await build({
    entryPoints: [join(import.meta.dirname, 'worker.ts')],
    outfile,
    bundle: true,
    platform: 'node',
    target: 'node26',
    mainFields: ['module', 'main'],
    define: { 'import.meta.url': '"file:///programs/main.js"', 'import.meta.dirname': '"/programs"' },
    external: ['etcd3', 'classic-level', '@grpc/grpc-js', 'esbuild'],
    plugins: [edits],
    logLevel: 'error',
  });
}
