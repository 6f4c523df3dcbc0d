/** A local cluster with a StatefulSet `db`, whose claim `data-db-0` the tests back up and restore. */
import { randomUUID } from 'node:crypto';
import { mkdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Task } from '../../../api/kinds/resources.ts';
import { loadClusterConfig } from '../../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../../client/http-client.ts';
import { eventually } from '../../kit/eventually.ts';
import { LocalCluster } from '../local-cluster.ts';

export const claim = 'data-db-0';

const labels = { app: 'db' };
const container = {
  name: 'main',
  command: ['sh', '-c', 'trap exit TERM; sleep 1d & wait'],
  volumeMounts: [{ name: 'data', mountPath: '/data' }],
};
const statefulSet = {
  apiVersion: 'apps/v1',
  kind: 'StatefulSet',
  metadata: { name: 'db' },
  spec: {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers: [container] } },
    volumeClaimTemplates: [
      {
        metadata: { name: 'data' },
        spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '512Mi' } } },
      },
    ],
  },
};

export class DatabaseCluster extends LocalCluster {
  /** A directory outside the cluster's own, with the subdirectory `target`. */
  readonly outside = join(tmpdir(), `gantry-backups-${randomUUID()}`);
  readonly target = join(this.outside, 'target');
  client!: HttpClient;

  async start(...flags: string[]): Promise<void> {
    mkdirSync(this.target, { recursive: true });
    await this.up(...flags);
    this.client?.close();
    this.client = connect(await loadClusterConfig([this.environment['KUBECONFIG'] ?? '']));
  }

  async startDatabase(): Promise<void> {
    await this.apply(statefulSet);
    await this.untilDatabaseRuns();
  }

  async apply(object: object): Promise<void> {
    const { exitCode, stderr } = await this.gantry(['apply', '-f', '-'], { input: JSON.stringify(object) });
    if (exitCode !== 0) throw new Error(stderr);
  }

  /** Returns the task's node. */
  untilDatabaseRuns(): Promise<string> {
    return eventually('db-0 runs', async () => {
      const { metadata, spec, status } = await this.client.get(Task, { namespace: 'default', name: 'db-0' });
      return status.phase === 'Running' && !metadata.deletionTimestamp && spec.nodeName;
    });
  }

  /** Runs a script in the database's volume, and returns its output. */
  async inVolume(script: string): Promise<string> {
    return (await this.succeed('exec', 'db-0', '--', 'sh', '-ec', `cd /data; ${script}`)).stdout;
  }

  override async remove(): Promise<void> {
    this.client?.close();
    await super.remove().finally(() => rmSync(this.outside, { recursive: true }));
  }
}
