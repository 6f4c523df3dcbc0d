// @module-tag release
/**
 * Runs rsyslog as a log collector. It reads the node's /var/log/containers, and its module mmkubernetes looks up the
 * Pod and the Namespace of each file with its own C client.
 */
import { machine } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { IsolatedCluster } from './isolated-cluster.ts';

/** The container fails once. */
const script = `if [ -e /marks/ran ]; then echo second run; exec sleep inf; fi
touch /marks/ran; echo first run; echo a problem >&2; exit 1`;

describe('rsyslog', needs(program('rsyslogd')), () => {
  const cluster = new IsolatedCluster('rsyslog', () => ['--nodes', '1']);
  const inSystem = (...args: string[]) => cluster.kubectl('-n', 'kube-system', ...args);
  const read = (file: string) => inSystem('exec', 'daemonset/rsyslog', '--', 'cat', file);

  it('collects each line of a container that restarts, with the metadata of its Pod and Namespace', async () => {
    await cluster.loadImage('rsyslog:test', {
      paths: ['/usr/sbin/rsyslogd', `/usr/lib/${machine()}-linux-gnu/rsyslog`],
      config: { Env: ['PATH=/usr/sbin:/bin'] },
    });
    await cluster.kubectl('apply', '-f', join(import.meta.dirname, 'rsyslog.yaml'));
    await inSystem('rollout', 'status', 'daemonset/rsyslog', '--timeout=180s');
    await cluster.kubectl('label', 'namespace/default', 'team=sales');
    const volumeMounts = [{ name: 'marks', mountPath: '/marks' }];
    const spec = {
      containers: [{ name: 'main', image: 'busybox', command: ['sh', '-c', script], volumeMounts }],
      volumes: [{ name: 'marks', emptyDir: {} }],
    };
    const flags = [
      '--labels=app=shop',
      '--annotations=owner=alice',
      `--overrides=${JSON.stringify({ spec })}`,
    ];
    await cluster.kubectl('run', 'shop', '--image=busybox', ...flags);

    const kubernetes = {
      namespace_name: 'default',
      namespace_id: await cluster.field('.metadata.uid', 'namespace/default'),
      namespace_labels: { team: 'sales' },
      pod_name: 'shop',
      pod_id: await cluster.field('.metadata.uid', 'pod/shop'),
      container_name: 'main',
      host: await cluster.field('.spec.nodeName', 'pod/shop'),
      labels: { app: 'shop' },
      annotations: { owner: 'alice' },
    };
    await eventuallyPasses(async () => {
      const all = (await read('/tmp/records')).split('\n').map((line) => JSON.parse(line));
      const records = all.filter(({ fields }) => fields.metadata.filename.includes('/shop_'));
      const lines = records.map(({ line }) => line.replace(/^\S+ /, '')).sort();
      expect(lines).toEqual(['stderr F a problem', 'stdout F first run', 'stdout F second run']);
      for (const { fields } of records) expect(fields).toMatchObject({ kubernetes });
    });
  });
});
