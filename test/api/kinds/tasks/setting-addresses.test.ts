import { expect, test } from 'vitest';
import { addressesInSettings, clusterNamesOf } from '../../../../api/kinds/tasks/setting-addresses.ts';
import { type SettingsSpec, settingsOf } from '../../../../api/kinds/tasks/task-settings.ts';

function found(data: Record<string, string>, fields: object = {}): string {
  const spec = { containers: [{ name: 'main', envFrom: [{ secretRef: { name: 'all' } }], ...fields }] };
  return addressesInSettings(settingsOf(spec as SettingsSpec, () => data))
    .map(({ host, port }) => (port ? `${host}:${port}` : host))
    .join(' ');
}

test.each<[Record<string, string>, string]>([
  [{ DATABASE_URL: 'postgres://app:p@ss,word:12/x@db/shop?sslmode=disable' }, 'db:5432'],
  [{ SOURCE: 'jdbc:mysql://db.shop:3307/x' }, 'db.shop:3307'],
  [{ PGHOST: 'db', PGPORT: '5433', PGUSER: 'web' }, 'db:5433'],
  [{ DSN: 'host=db port=5432 user=web' }, 'db:5432'],
  [{ PEERS: 'kafka-0.kafka:9092,10.0.0.7:9092' }, 'kafka-0.kafka:9092 10.0.0.7:9092'],
  [{ CONFIG: '# host: old\n{"host": "cache", "port": 6380}' }, 'cache:6380'],
  [{ HOST: '0.0.0.0', API: 'http://localhost:80', ALLOWED_HOSTS: 'web', AT: '12:30', TO: 's3://logs' }, ''],
])('the variables %j have the addresses "%s"', (data, expected) => {
  expect(found(data)).toBe(expected);
});

test('arguments count, and a variable that is overridden does not', () => {
  const fields = { args: ['psql', '-h', 'db'], env: [{ name: 'CACHE_HOST', value: 'new' }] };
  expect(found({ CACHE_HOST: 'old' }, fields)).toBe('new db');
});

test('the number of addresses is bounded', () => {
  expect(found({ PEERS: 'db:80 '.repeat(5000) }).split(' ')).toHaveLength(64);
});

test.each([
  ['my_db', 'Service', 'own', 'my-db'],
  ['db.shop', 'Service', 'shop', 'db'],
  ['db-0.db', 'Service', 'own', 'db'],
  ['db-0.db.shop.svc.cluster.local', 'Service', 'shop', 'db'],
  ['0.db.shop.task.dev', 'Job', 'shop', 'db'],
])('%s can name the %s %s/%s', (host, kind, namespace, name) => {
  expect(clusterNamesOf(host, 'own')).toContainEqual({ kind, namespace, name });
});
