/** The breakages that `gantry why` was developed against. */
import { type Breakage, container, undo, withRestart } from './breakage.ts';

const filler = '/var/lib/postgresql/data/export.csv';

export const developmentBreakages: Record<string, Breakage> = {
  'target-port': {
    inject: (shop) => shop.set('service/web', '/spec/ports/0/targetPort', 8000),
    repair: undo('service/web'),
    cause: [/service.web/i, /8000/],
  },
  'image-tag': {
    inject: (shop) => shop.gantry('set', 'image', 'job/web', 'main=shop:1.1'),
    repair: undo('job/web'),
    cause: [/image/, /shop:1\.1/],
  },
  'out-of-memory': {
    inject: (shop) => shop.gantry('set', 'env', 'job/web', 'CACHE_MB=130'),
    repair: undo('job/web'),
    cause: [/memory limit|out of memory/],
  },
  'volume-full': {
    inject: (shop) => shop.exec('db', `cat /dev/zero >${filler}; test -s ${filler}`),
    repair: (shop) => shop.set('pvc/db-data', '/spec/resources/requests/storage', '512Mi'),
    cause: [/db-data/, /full/],
  },
  'expired-certificate': {
    inject: (shop) => shop.installCertificate({ days: 0 }),
    repair: (shop) => shop.installCertificate(),
    cause: [/expired/, /web-tls|shop\d+\.example/],
  },
  'node-down': {
    inject: async (shop) => {
      const machine = await shop.machineOf('db');
      await machine.cutPower();
      return () => shop.cluster.boot(machine);
    },
    cause: [/host\d/, /unreachable|not ready|stopped (reporting|responding)|heartbeat|lease/i],
    runsAlone: true,
  },
  'redis-scaled-to-zero': {
    inject: (shop) => shop.gantry('scale', 'job/redis', '--replicas', '0'),
    repair: undo('job/redis'),
    cause: [/redis/, /scaled.* to (0|zero)|0 replicas/],
  },
  'network-policy': {
    inject: (shop) =>
      shop.apply({
        apiVersion: 'networking.k8s.io/v1',
        kind: 'NetworkPolicy',
        metadata: { name: 'protect-db' },
        spec: {
          podSelector: { matchLabels: { app: 'db' } },
          ingress: [{ from: [{ podSelector: { matchLabels: { app: 'worker' } } }] }],
        },
      }),
    repair: (shop) => shop.gantry('delete', 'networkpolicy/protect-db'),
    cause: [/protect-db/],
  },
  'wrong-password': {
    inject: withRestart((shop) =>
      shop.set('secret/db-login', '/data/password', btoa('second-example-phrase')),
    ),
    repair: withRestart((shop) =>
      shop.set('secret/db-login', '/data/password', btoa('first-example-phrase')),
    ),
    cause: [/db-login/],
  },
  'missing-column': {
    inject: (shop) => shop.sql('alter table orders rename items to lines'),
    repair: (shop) => shop.sql('alter table orders rename lines to items'),
    cause: [/web/],
    log: /column "items".* does not exist/,
  },
  'service-selector': {
    inject: (shop) => shop.set('service/redis', '/spec/selector/app', 'cache'),
    repair: undo('service/redis'),
    cause: [/service.redis/i, /select/],
  },
  'database-host': {
    inject: withRestart((shop) =>
      shop.set('configmap/settings', '/data/DATABASE_URL', 'postgres://postgres@database:5432/postgres'),
    ),
    repair: withRestart(undo('configmap/settings')),
    cause: [/configmap.settings|DATABASE_URL/i],
  },
  'deleted-configmap': {
    inject: withRestart((shop) => shop.gantry('delete', 'configmap/settings')),
    repair: undo('configmap/settings'),
    cause: [/configmap\W+settings/i, /not found|does not exist|deleted/],
  },
  'worker-command': {
    inject: (shop) => shop.set('job/worker', `${container}/command`, ['node', 'jobs/worker.mjs']),
    repair: undo('job/worker'),
    ask: 'job/worker',
    cause: [/exit/],
    log: /Cannot find module/,
  },
  'readiness-path': {
    inject: (shop) => shop.set('job/web', `${container}/readinessProbe/httpGet/path`, '/ready'),
    repair: undo('job/web'),
    cause: [/readiness/i, /404/],
  },
  'database-too-large': {
    inject: async (shop) => {
      // The new variable makes this a rollout. A change of resources alone would leave the old task running.
      const containers = [
        { name: 'main', env: [{ name: 'TZ', value: 'UTC' }], resources: { requests: { cpu: '500' } } },
      ];
      await shop.gantry(
        'patch',
        'job/db',
        '--type',
        'strategic',
        '-p',
        JSON.stringify({ spec: { template: { spec: { containers } } } }),
      );
    },
    repair: undo('job/db'),
    cause: [/\bdb\b/, /cpu/i],
  },
  'redis-full': {
    inject: (shop) => shop.exec('redis', 'redis-cli config set maxmemory 1'),
    repair: (shop) => shop.exec('redis', 'redis-cli config set maxmemory 0'),
    cause: [/web|redis/],
    log: /maxmemory/,
  },
  quota: {
    inject: withRestart((shop) =>
      shop.apply({
        apiVersion: 'v1',
        kind: 'ResourceQuota',
        metadata: { name: 'budget' },
        spec: { hard: { pods: '3' } },
      }),
    ),
    repair: (shop) => shop.gantry('delete', 'resourcequota/budget'),
    cause: [/quota/i, /budget/],
  },
  'deleted-service': {
    inject: (shop) => shop.gantry('delete', 'service/db'),
    repair: undo('service/db'),
    cause: [/service\W+db\b/i, /not found|does not exist|deleted/],
  },
  'redis-release': {
    inject: (shop) => shop.set('job/redis', `${container}/args`, ['--requirepass', 'third-example-phrase']),
    repair: undo('job/redis'),
    cause: [/job.redis/i, /chang|release|rollout|update/],
  },
};
