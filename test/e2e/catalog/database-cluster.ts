/** A server and three nodes that can lose their power, and a client that writes rows from the server's machine. */
import { sleep, systemClock } from '../../../lib/clock.ts';
import { eventually } from '../../kit/eventually.ts';
import { catalogMachines } from './catalog-machines.ts';
import { imageNameOf, images } from './images.ts';

/** Each script runs the SQL in its first argument through the Service, with the credentials of the application. */
const clients = {
  postgresql: 'PGCONNECT_TIMEOUT=2 timeout 5 /usr/lib/postgresql/17/bin/psql "$URL" -XAtqc "$1"',
  mariadb: 'MYSQL_PWD=$PASSWORD timeout 30 mariadb -h db -u app app -Ne "$1"',
};

/** Runs pgbench against the template `postgresql`, in the client's container. */
export const pgbench = '/usr/lib/postgresql/17/bin/pgbench "$URL"';

export type DatabaseCluster = Awaited<ReturnType<typeof databaseCluster>>;

export async function databaseCluster(template: keyof typeof clients) {
  const machines = await catalogMachines(3);
  const { server, nodes } = machines;
  const gantry = async (words: string, ...more: string[]) =>
    (await server.gantry(...words.split(' '), ...more)).stdout;
  const image = imageNameOf(template);
  const inClient = (script: string, ...args: string[]) =>
    gantry('exec job/client -- sh -c', script, 'sh', ...args);
  const sql = (query: string) => inClient(clients[template], query);

  return {
    ...machines,
    gantry,
    sql,
    start: () => machines.start({ [image]: images[template]() }),

    /** Returns the machine of PostgreSQL's primary. */
    async primaryNode() {
      const name = await gantry(
        'get tasks -l postgresql=db,role=master -o jsonpath={.items[*].spec.nodeName}',
      );
      return nodes.find((node) => node.name === name)!;
    },

    untilReady: (job: string, replicas: number) =>
      eventually(
        `job/${job} is ready`,
        async () => {
          await sleep(systemClock, 3000);
          return Number(await gantry(`get job/${job} -o jsonpath={.status.readyReplicas}`)) === replicas;
        },
        240_000,
      ),

    /** Inserts rows into the table `ledger` without end, and logs the result and the time of each attempt. */
    async startWriter() {
      const loop = `sql() { ${clients[template]}; }
until sql "create table if not exists ledger (id int primary key)"; do sleep 1; done
id=0
while sleep 0.2; do
  id=$((id + 1))
  sql "insert into ledger values ($id)" && result=committed || result=failed
  echo "$result $id $(date +%s%3N)"
done`;
      const env = ['url', 'password'].map((key) => ({
        name: key.toUpperCase(),
        valueFrom: { secretKeyRef: { name: `db-${key}`, key: `db-${key}` } },
      }));
      const securityContext = {
        runAsUser: 1000,
        runAsNonRoot: true,
        allowPrivilegeEscalation: false,
        capabilities: { drop: ['ALL'] },
        seccompProfile: { type: 'RuntimeDefault' },
      };
      const spec = {
        hostNetwork: false,
        nodeSelector: { 'kubernetes.io/hostname': server.name },
        tolerations: [{ key: 'client', operator: 'Exists' }],
        containers: [
          {
            name: 'main',
            image,
            command: ['sh', '-c', loop],
            env,
            securityContext,
            resources: { requests: { cpu: '250m' } },
          },
        ],
      };
      await server.apply({
        apiVersion: 'gantry.dev/v1',
        kind: 'Job',
        metadata: { name: 'client' },
        spec: { type: 'Service', template: { spec } },
      });
    },

    /** Waits for ten further commits. Returns the writer's log, and the acknowledged rows that the database lacks. */
    async checkWrites() {
      const startMs = Date.now();
      const { log, commits } = await eventually(
        'rows commit',
        async () => {
          await sleep(systemClock, 3000);
          const log = await gantry('logs job/client');
          const commits = [...log.matchAll(/committed (\d+) (\d+)$/gm)].map(([, id = '', ms]) => ({
            id,
            ms: Number(ms),
          }));
          return commits.filter(({ ms }) => ms > startMs).length >= 10 && { log, commits };
        },
        200_000,
      );
      const stored = new Set((await sql('select id from ledger')).split('\n'));
      return { log, commits, lost: commits.filter(({ id }) => !stored.has(id)) };
    },
  };
}
