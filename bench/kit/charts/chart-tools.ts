/** The two ways to manage a chart: plain Helm, and `gantry app` with the real deployer. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { execa } from 'execa';
import { deployerAccount } from '../../../api/kinds/applications/application-names.ts';
import { Application } from '../../../api/kinds/resources.ts';
import { commandTable } from '../../../cli/command-table.ts';
import { openSession } from '../../../cli/context.ts';
import { runProgram } from '../../../cli/program.ts';
import type { ClusterConfig } from '../../../client/access/cluster-config.ts';
import { kubeconfigOf, writeKubeconfig } from '../../../client/access/kubeconfig-file.ts';
import { connect } from '../../../client/http-client.ts';
import { systemClock as clock } from '../../../lib/clock.ts';
import { silentLogger as logger } from '../../../lib/logger.ts';
import { processTerminal } from '../../../lib/terminal/terminal.ts';
import { Deployer } from '../../../operations/apps/deployer/deployer.ts';
import { GitRepository } from '../../../operations/apps/deployer/git-repository.ts';
import { clusterBuildTools } from '../../../operations/build/build-tools.ts';
import { waitForObject } from '../../../operations/objects/object-wait.ts';
import { gitEnvironment, type WorkingCopy } from '../../../test/kit/git-server.ts';
import type { ChartCluster } from './chart-cluster.ts';

export const namespace = 'apps';

export interface Outcome {
  succeeded: boolean;
  output: string;
}

/** Installs and upgrades use the newest commit. */
export interface ChartTool {
  install(): Promise<Outcome>;
  /** Returns to the second revision if the upgrade fails. */
  upgrade(): Promise<Outcome>;
  rollBackToFirst(): Promise<Outcome>;
  uninstall(): Promise<Outcome>;
  stop?(): Promise<void>;
}

export interface ToolOptions {
  name: string;
  cluster: ChartCluster;
  copy: WorkingCopy;
  /** An empty directory. */
  home: string;
}

const timeout = '--timeout=3m';

async function environment(home: string, config: ClusterConfig): Promise<Record<string, string | undefined>> {
  const file = join(home, 'kubeconfig');
  await mkdir(home, { recursive: true });
  await writeKubeconfig(file, kubeconfigOf('bench', config));
  // Each Helm process is short, and would spend much of its time on garbage collection.
  return { PATH: process.env['PATH'], GOGC: '800', HOME: home, KUBECONFIG: file, ...gitEnvironment };
}

export async function plainHelm({ name, cluster, copy, home }: ToolOptions): Promise<ChartTool> {
  const env = await environment(home, cluster.config);
  const helm = async (verb: string, ...args: string[]): Promise<Outcome> => {
    const words = [verb, name, ...args, `--namespace=${namespace}`, timeout];
    const { failed, stderr } = await execa('helm', words, {
      cwd: copy.directory,
      env,
      extendEnv: false,
      reject: false,
    });
    return { succeeded: !failed, output: stderr };
  };
  const chart = ['./chart', '--values=values.yaml'];
  return {
    install: () => helm('install', ...chart),
    async upgrade() {
      const outcome = await helm('upgrade', ...chart);
      if (outcome.succeeded) return outcome;
      return { succeeded: false, output: `${outcome.output}\n${(await helm('rollback', '2')).output}` };
    },
    rollBackToFirst: () => helm('rollback', '1'),
    uninstall: () => helm('uninstall'),
  };
}

/** The simulated nodes run no program, so the deployer runs in this process, with the token of its service account. */
export async function gantryApp({ name, cluster, copy, home }: ToolOptions): Promise<ChartTool> {
  const env = await environment(join(home, 'user'), cluster.config);
  const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${deployerAccount}/token`;
  const issued = await cluster.client.raw(path, { method: 'POST', body: { spec: {} } });
  const { clientCertificate: _certificate, clientKey: _key, ...server } = cluster.config;
  const config = { ...server, namespace, token: (issued as { status: { token: string } }).status.token };
  const client = connect(config, { userAgent: 'gantry-deployer' });
  let deployer: Deployer | undefined;
  let deployers = 0;

  async function startDeployer(signal: AbortSignal): Promise<void> {
    const target = { resource: Application, key: { namespace, name } };
    await waitForObject(client, target, (found) => found !== undefined, { clock, signal });
    const work = join(home, `deployer-${++deployers}`);
    const env = await environment(work, config);
    deployer = new Deployer({
      client,
      namespace,
      name,
      clock,
      logger,
      env,
      repository: new GitRepository(work, env),
      buildTools: clusterBuildTools({ client, config }),
      clientWith: (onWarning) => client.withWarningHandler(onWarning),
      onLog: () => {},
    }).start();
  }

  const app = (verb: string, ...args: string[]): Promise<Outcome> =>
    gantry(['app', verb, name, ...args, `--namespace=${namespace}`, timeout], env);
  return {
    install() {
      const ended = new AbortController();
      // If the command creates no application, its own outcome says why.
      startDeployer(ended.signal).catch(() => {});
      return app('create', `--git=${copy.url}`, '--path=chart', '--path=values.yaml').finally(() =>
        ended.abort(),
      );
    },
    upgrade: () => app('sync'),
    rollBackToFirst: () => app('rollback', '1'),
    uninstall: () => app('delete').finally(() => deployer?.stop()),
    async stop() {
      await deployer?.stop();
      client.close();
    },
  };
}

async function gantry(words: string[], env: Record<string, string | undefined>): Promise<Outcome> {
  let output = '';
  const write = (text: string): void => {
    output += text;
  };
  const code = await runProgram(commandTable, words, {
    io: { isTerminal: false, colours: false, out: write, err: write },
    clock,
    env,
    signal: new AbortController().signal,
    stdin: async () => Buffer.alloc(0),
    terminal: processTerminal({
      stdin: Readable.from([]),
      stdout: new PassThrough(),
      stderr: new PassThrough(),
    }),
    setExitTimeout: () => {},
    connect: openSession,
  });
  return { succeeded: code === 0, output };
}
