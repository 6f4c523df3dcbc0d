/**
 * Implements `gantry status`. For any cluster, it shows control plane health. For a local cluster, it also
 * shows each component's PID and log file.
 */

import { existsSync } from 'node:fs';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import type { Client } from '../../client/client.ts';
import { connect as connectWith } from '../../client/http-client.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { logFileOf } from '../component.ts';
import { showControlPlane } from '../control-plane-status.ts';
import { isAlive, type ProcessIdentity } from '../host/process-identity.ts';
import type { Output } from '../output.ts';
import { readComponents } from '../supervisor.ts';
import { type ClusterHome, type ClusterRecord, noSuchCluster, readRecord } from './cluster-home.ts';
import type { ClusterContext } from './down.ts';
import { readLocalUrls, urlRows } from './host-ports/local-urls.ts';
import { readPortStates } from './host-ports/port-states.ts';

/** The timeout for each API request. */
const deadlineMs = 5000;

export interface StatusContext extends ClusterContext {
  /**
   * Connects to the cluster of the current kubeconfig context. `gantry status` reports on that cluster if the
   * selected local cluster does not exist.
   */
  connect?: () => Promise<Client>;
}

export async function status({ home, clock, output, connect }: StatusContext): Promise<number> {
  const record = await readRecord(home);
  if (!record) {
    const client = await connect?.().catch(() => undefined);
    if (client) return (await showControlPlane(client, clock, output)) ? 0 : 1;
    output.err(`error: ${await noSuchCluster(home)}; run 'gantry up' to start one\n`);
    return 1;
  }
  const allRun = await showComponents(home, record, output);
  if (!allRun || !existsSync(home.kubeconfigFile)) return 1;
  output.out('\n');
  const client = connectWith(await loadClusterConfig([home.kubeconfigFile]), { deadlineMs });
  const isHealthy = await showControlPlane(client, clock, output);
  client.close();
  return isHealthy ? 0 : 1;
}

/**
 * Prints a status table of the local cluster's components and of the supervisor process that runs them.
 * Returns whether all of these processes are running.
 */
async function showComponents(home: ClusterHome, record: ClusterRecord, output: Output): Promise<boolean> {
  const { supervisor, parts } = await readComponents(home);
  const row = (name: string, running: ProcessIdentity | undefined, restarts?: number): string[] => [
    name,
    running && isAlive(running) ? 'Running' : 'Dead',
    String(running?.pid ?? ''),
    String(restarts ?? ''),
    logFileOf(home, name),
  ];
  const rows = [
    ['COMPONENT', 'STATUS', 'PID', 'RESTARTS', 'LOG'],
    row('supervisor', supervisor),
    ...Object.entries(parts).map(([name, part]) => row(name, part, part.restarts)),
  ];
  const { apiPort, store, simulated = 0 } = record;
  const nodes = `${record.nodes.length + simulated} nodes${simulated > 0 ? ` (${simulated} simulated)` : ''}`;
  output.out(`cluster ${home.name}: https://127.0.0.1:${apiPort}, ${store}, ${nodes}\n\n`);
  output.out(formatTable(rows));
  const { scheduler } = parts;
  if (record.schedulerMetricsPort !== undefined && scheduler && isAlive(scheduler))
    output.out(
      `\nscheduler: http://127.0.0.1:${record.schedulerMetricsPort}/metrics, /decisions, /healthz\n`,
    );
  if (record.mesosPort !== undefined) output.out(`\nMesos master: http://127.0.0.1:${record.mesosPort}\n`);
  await showPublished(home, output);
  return Object.values(parts).every(isAlive) && supervisor !== undefined && isAlive(supervisor);
}

async function showPublished(home: ClusterHome, output: Output): Promise<void> {
  const rows = urlRows(await readLocalUrls(home));
  if (rows.length > 0) output.out(`\n${formatTable([['NAMESPACE', 'OBJECT', 'URL'], ...rows])}`);
  const problems = (await readPortStates(home)).flatMap(({ namespace, service, automatic, problem }) => {
    const subject = automatic === 'Ingress' ? 'the ingress' : `service/${service} in namespace ${namespace}`;
    return problem ? `\n${subject} is not published: ${problem}\n` : [];
  });
  for (const problem of new Set(problems)) output.out(problem);
}
