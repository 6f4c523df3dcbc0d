// @module-tag release
/** A real PostgreSQL serves from a virtual machine, and keeps its data in a claim. */
import { release } from 'node:os';
import { execa } from 'execa';
import { describe, expect, it } from 'vitest';
import type { Service } from '../../../api/kinds/resources.ts';
import { eventually } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { imageArchive } from '../../kit/world/images.ts';
import { machineCluster, memory } from './machine-cluster.ts';

const labels = { app: 'db' };
const container = {
  name: 'postgres',
  image: 'postgres',
  imagePullPolicy: 'Never',
  ...memory('512Mi'),
  env: [{ name: 'POSTGRES_PASSWORD', value: 'secret' }],
  readinessProbe: { tcpSocket: { port: 5432 }, periodSeconds: 1 },
  volumeMounts: [{ name: 'data', mountPath: '/var/lib/postgresql/data' }],
};
const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '400Mi' } } };
const restarts = 'jsonpath={.status.containerStatuses[0].restartCount}';
const startTimeoutMs = 300_000;

describe('PostgreSQL in a virtual machine', {
  ...needs(program('qemu-system-x86_64'), program('pgbench')),
  timeout: 600_000,
}, () => {
  const { cluster, apply, output, qemuOf } = machineCluster('vm-postgresql');
  const env = { PGHOST: '', PGUSER: 'postgres', PGPASSWORD: 'secret', PGCONNECT_TIMEOUT: '10' };
  const sql = async (query: string): Promise<string> =>
    (await execa('psql', ['-XAtc', query], { env })).stdout;

  it("serves through a Service, and reports another kernel than its node's", async () => {
    await cluster.succeed('image', 'load', await imageArchive('postgres'));
    await apply('Service', 'db', { spec: { selector: labels, ports: [{ port: 5432 }] } });
    const template = { metadata: { labels }, spec: { containers: [container] } };
    const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: claim }];
    await apply(
      'StatefulSet',
      'db',
      { spec: { selector: { matchLabels: labels }, template, volumeClaimTemplates } },
      'apps/v1',
    );
    env.PGHOST = (await cluster.json<Service>('get', 'service', 'db')).spec.clusterIP!;
    const query = "select trim(pg_read_file('/proc/sys/kernel/osrelease'), E'\\n')";
    const kernel = await eventually('PostgreSQL answers', () => sql(query), startTimeoutMs);
    expect(kernel).toMatch(/^\d+\.\d+/);
    expect(kernel).not.toBe(release());
  });

  it('keeps every acknowledged transaction when its machine is killed', async () => {
    await execa('pgbench', ['--initialize', '--quiet'], { env });
    await execa('pgbench', ['--no-vacuum', '--client=2', '--transactions=100'], { env });
    process.kill(await qemuOf('db-0'), 'SIGKILL');
    await eventually(
      'the container has restarted',
      async () => (await output('get', 'task', 'db-0', '-o', restarts)) === '1',
    );
    const balanced = '(select sum(abalance) from pgbench_accounts) = sum(delta)';
    const check = `select count(*), ${balanced} from pgbench_history`;
    expect(await eventually('PostgreSQL has recovered', () => sql(check), startTimeoutMs)).toBe('200|t');
  });
});
