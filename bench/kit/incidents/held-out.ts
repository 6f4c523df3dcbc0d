/** Breakages that were written after `gantry why`, to measure how it does on cases that it was not developed against. */
import type { Shop } from '../shop/shop.ts';
import { type Breakage, container, undo, withRestart } from './breakage.ts';

const storeLoginAs = (key: string) => (shop: Shop) =>
  shop.set('secret/db-login', '/data', { [key]: btoa('first-example-phrase') });

const setReadOnly = (value: 'on' | 'off') => async (shop: Shop) => {
  await shop.sql(`alter system set default_transaction_read_only = ${value}`);
  await shop.sql('select pg_reload_conf()');
};

export const heldOutBreakages: Record<string, Breakage> = {
  'ingress-backend': {
    inject: (shop) => shop.set('ingress/web', '/spec/rules/0/http/paths/0/backend/service/name', 'website'),
    repair: undo('ingress/web'),
    cause: [/service\W+website/i, /not found|does not exist/],
  },
  'certificate-host': {
    inject: (shop) => shop.installCertificate({ host: 'other.example' }),
    repair: (shop) => shop.installCertificate(),
    cause: [/certificate|web-tls/i, /other\.example|not (valid for|cover|match)/],
  },
  'renamed-secret-key': {
    inject: withRestart(storeLoginAs('PASSWORD')),
    repair: storeLoginAs('password'),
    cause: [/db-login/, /key/, /password/],
  },
  'loopback-address': {
    inject: (shop) => shop.gantry('set', 'env', 'job/web', 'HOST=127.0.0.1'),
    repair: undo('job/web'),
    cause: [/127\.0\.0\.1|loopback|localhost/],
  },
  'liveness-port': {
    inject: (shop) =>
      shop.set('job/redis', `${container}/livenessProbe`, {
        tcpSocket: { port: 6380 },
        periodSeconds: 1,
        failureThreshold: 1,
      }),
    repair: undo('job/redis'),
    cause: [/redis/, /liveness/i],
  },
  'database-suspended': {
    inject: (shop) => shop.set('job/db', '/spec/suspend', true),
    repair: undo('job/db'),
    cause: [/\bdb\b/, /suspend/i],
  },
  'egress-policy': {
    inject: (shop) =>
      shop.apply({
        apiVersion: 'networking.k8s.io/v1',
        kind: 'NetworkPolicy',
        metadata: { name: 'database-only' },
        // The policy forgets Redis.
        spec: {
          podSelector: { matchLabels: { app: 'web' } },
          policyTypes: ['Egress'],
          egress: [{ ports: [{ port: 5432 }] }],
        },
      }),
    repair: (shop) => shop.gantry('delete', 'networkpolicy/database-only'),
    cause: [/database-only/],
  },
  'read-only-database': {
    inject: setReadOnly('on'),
    repair: setReadOnly('off'),
    cause: [/web|worker|\bdb\b/],
    log: /read-only transaction/,
  },
  'service-port': {
    inject: (shop) => shop.set('service/db', '/spec/ports/0/port', 5433),
    repair: undo('service/db'),
    cause: [/service\W+db\b/i, /543[23]|port/],
  },
  'tainted-node': {
    inject: async (shop) => {
      const node = `node/${(await shop.machineOf('db')).name}`;
      await shop.set(node, '/spec/taints', [{ key: 'dedicated', value: 'gpu', effect: 'NoExecute' }]);
      return () => shop.set(node, '/spec/taints', []);
    },
    cause: [/taint/, /dedicated/],
    runsAlone: true,
  },
};
