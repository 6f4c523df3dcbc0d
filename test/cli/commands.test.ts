// @module-tag ci
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import {
  CronJob,
  Event,
  Job,
  Namespace,
  Node,
  PersistentVolumeClaim,
  Service,
  Task,
} from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());
afterEach(async () => {
  await line.gantry('delete jobs,configmaps,nodes --all --wait=false');
  await line.cluster.endTasks();
});

function job(name: string, more = 'replicas: 2'): string {
  return `apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: ${name}
spec:
  type: Service
  ${more}
  template:
    spec:
      containers:
        - name: main
          command: [sleep, "1"]
`;
}

const apply = (stdin: string, ...flags: string[]) => line.gantry(['apply', '-f', '-', ...flags], { stdin });

describe('apply', () => {
  it('reports created, configured or unchanged, and is idempotent', async () => {
    expect(await apply(job('web'))).toMatchObject({ code: 0, out: 'job/web created\n', err: '' });
    expect((await apply(job('web'))).out).toBe('job/web unchanged\n');
    expect((await apply(job('web', 'replicas: 3'))).out).toBe('job/web configured\n');
    expect((await apply(job('web', 'replicas: 3'))).out).toBe('job/web unchanged\n');
    expect((await line.cluster.client.get(Job, { namespace: 'default', name: 'web' })).spec.replicas).toBe(3);
  });

  it('removes fields dropped from the manifest and keeps fields set by other clients', async () => {
    const map = (data: string) =>
      `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, labels: {x: y}}\ndata: {${data}}\n`;
    await apply(map('one: "1", two: "2"'));
    await line.gantry(['patch', 'cm', 'a', '-p', '{"data":{"other":"3"}}']);
    await apply(map('one: "1"'));
    expect((await line.gantry(['get', 'cm', 'a', '-o', 'jsonpath={.data}'])).out).toBe(
      '{"one":"1","other":"3"}',
    );
  });

  it('parses unquoted YAML scalars by field type: no as a string, yes as a boolean, 0400 as a mode', async () => {
    const text = `apiVersion: v1
kind: ConfigMap
metadata: {name: a}
data: {answer: no, size: 1_000}
---
${job('web').replace('command: [sleep, "1"]', 'command: [sleep, on]\n          tty: yes')}      volumes: [{name: v, configMap: {name: a, defaultMode: 0400}}]
`;
    expect(await apply(text)).toMatchObject({ code: 0, err: '' });
    expect((await line.gantry(['get', 'cm', 'a', '-o', 'jsonpath={.data}'])).out).toBe(
      '{"answer":"no","size":"1_000"}',
    );
    const { spec } = (await line.cluster.client.get(Job, { namespace: 'default', name: 'web' })).spec
      .template;
    expect(spec).toMatchObject({
      containers: [{ command: ['sleep', 'on'], tty: true }],
      volumes: [{ configMap: { defaultMode: 0o400 } }],
    });
  });

  it('accepts an object too large for the last-applied annotation, and still removes dropped fields', async () => {
    const map = (data: string) => `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {${data}}\n`;
    const large = `board: ${'x'.repeat(300_000)}`;
    await apply(map('one: a, two: b'));
    expect(await apply(map(`${large}, one: a`))).toMatchObject({ code: 0, out: 'configmap/a configured\n' });
    expect((await apply(map(`${large}, one: a`))).out).toBe('configmap/a unchanged\n');
    expect((await apply(map('one: a'))).out).toBe('configmap/a configured\n');
    expect((await line.gantry(['get', 'cm', 'a', '-o', 'jsonpath={.data}'])).out).toBe('{"one":"a"}');
  });

  it('with --server-side takes over fields of other managers only with --force-conflicts', async () => {
    const map = 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {one: a}\n';
    expect((await apply(map, '--server-side')).out).toBe('configmap/a created\n');
    await line.gantry(['patch', 'cm', 'a', '-p', '{"data":{"one":"b"}}']);
    const { code, err } = await apply(map, '--server-side');
    expect({ code, err }).toMatchObject({
      code: 1,
      err: expect.stringMatching(/conflict with .*\.data\.one.*--force-conflicts/s),
    });
    expect((await apply(map, '--server-side', '--force-conflicts')).out).toBe('configmap/a configured\n');
  });

  it('writes many objects concurrently and reports them in manifest order', async () => {
    const names = Array.from({ length: 50 }, (_, at) => `m${at}`);
    const maps = names.map((name) => `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}}\n`);
    const { out } = await apply([...maps, maps[3]].join('---\n'));
    expect(out).toBe(
      [...names.map((name) => `configmap/${name} created\n`), 'configmap/m3 unchanged\n'].join(''),
    );
  });

  it('with --atomic writes all objects or none', async () => {
    const map = 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {one: "1"}\n---\n';
    const broken = await apply(map + job('web', 'replicas: -3'), '--atomic');
    expect(broken).toMatchObject({ code: 1, out: '' });
    expect(broken.err).toMatch(/^error: stdin:12:3: job\/web: spec\.replicas: /);
    expect((await line.gantry('get cm a')).code).toBe(1);
    expect((await apply(map + job('web'), '--atomic')).out).toBe('configmap/a created\njob/web created\n');
    const versions = 'jsonpath={.metadata.resourceVersion}';
    const [first, second] = [
      await line.gantry(['get', 'cm', 'a', '-o', versions]),
      await line.gantry(['get', 'job', 'web', '-o', 'jsonpath={.metadata.resourceVersion}']),
    ];
    expect(first.out).toBe(second.out);
    expect((await apply(map + job('web', 'replicas: 3'), '--atomic')).out).toBe(
      'configmap/a unchanged\njob/web configured\n',
    );
  });

  it('reports unknown fields and invalid values with their position in the file', async () => {
    const { code, err } = await apply(job('web', 'replics: 3'));
    expect(code).toBe(1);
    expect(err).toBe(
      'error: stdin:7:3: job/web: unknown field "spec.replics" (did you mean "replicas"?)\n    7 |   replics: 3\n      |   ^\n',
    );
    expect((await apply(job('web', 'replicas: -3'))).err).toMatch(
      /^error: stdin:7:3: job\/web: spec\.replicas: /,
    );
  });

  it('reports a forbidden object as forbidden, not as invalid', async () => {
    const privileged = job('web').replace(
      '[sleep, "1"]',
      '[sleep, "1"]\n          securityContext: {privileged: true}',
    );
    const { err } = await line.gantry('create -f -', { stdin: privileged });
    expect(err).toMatch(/^error: .*jobs "web" is forbidden: violates security level baseline/);
    expect(err).not.toContain('is not valid');
  });

  it('writes nothing if a manifest has an unknown kind', async () => {
    const { code, err } = await apply(`${job('web')}---\n${job('b').replace('kind: Job', 'kind: Jobb')}`);
    expect({ code, err }).toMatchObject({
      code: 1,
      err: expect.stringMatching(/^error: stdin:\d+:1: .*did you mean kind "Job"/),
    });
    expect((await line.gantry('get jobs -o name')).out).toBe('');
  });

  it('applies the remaining objects when one fails', async () => {
    const { code, out } = await apply(`${job('bad', 'replicas: -1')}---\n${job('good')}`);
    expect({ code, out }).toEqual({ code: 1, out: 'job/good created\n' });
  });

  it('stores nothing in a dry run', async () => {
    expect((await apply(job('web'), '--dry-run=server')).out).toBe('job/web created (server dry run)\n');
    expect((await apply(job('web'), '--dry-run=client')).out).toBe('job/web created (dry run)\n');
    expect((await line.gantry('get job web')).err).toContain('not found');
  });

  it('rejects a namespace flag that contradicts the manifest', async () => {
    const inOther = job('web').replace('name: web', 'name: web\n  namespace: other');
    expect((await apply(inOther, '-n', 'default')).err).toMatch(
      /stdin:5:3: the manifest specifies namespace "other", but -n/,
    );
  });

  it('create rejects an object that already exists', async () => {
    await apply(job('web'));
    const { code, err } = await line.gantry('create -f -', { stdin: job('web') });
    expect({ code, err }).toMatchObject({ code: 1, err: expect.stringContaining('already exists') });
  });
});

describe('get', () => {
  it('prints one table per resource type and prefixes names with their type', async () => {
    await apply(job('web'));
    const { out } = await line.gantry('get jobs,cm,ns');
    expect(out).toMatch(/^NAME +TYPE +READY +STATUS +AGE\njob\/web +Service +0\/2 +Pending +\d+m?s?\n\nNAME/);
    expect(out).toContain('namespace/default');
  });

  it('accepts TYPE NAME and TYPE/NAME, and reports missing objects after the others', async () => {
    await apply(job('web'));
    const { code, out, err } = await line.gantry('get job nope web -o name');
    expect({ code, out }).toEqual({ code: 1, out: 'job.gantry.dev/web\n' });
    expect(err).toMatch(/nope.*not found/);
    expect((await line.gantry('get jobs/web gj/web -o name')).out).toBe(
      'job.gantry.dev/web\njob.gantry.dev/web\n',
    );
    expect((await line.gantry('get job nope --ignore-not-found')).code).toBe(0);
  });

  it('pages a long list without losing or repeating anything', async () => {
    const maps = Array.from(
      { length: 7 },
      (_, at) => `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: m${at}}\n`,
    );
    await apply(maps.join('---\n'));
    const { out } = await line.gantry('get cm --chunk-size=3 --no-headers');
    expect(
      out
        .split('\n')
        .filter(Boolean)
        .map((row) => row.split(' ')[0]),
    ).toEqual(['m0', 'm1', 'm2', 'm3', 'm4', 'm5', 'm6']);
    expect((await line.gantry('get cm --chunk-size=2 -o name')).out.split('\n')).toHaveLength(8);
  });

  it('prints a single object directly and several objects as a List', async () => {
    await apply(job('web'));
    expect(JSON.parse((await line.gantry('get job web -o json')).out).kind).toBe('Job');
    expect(JSON.parse((await line.gantry('get jobs -o json')).out)).toMatchObject({
      kind: 'List',
      items: [{ kind: 'Job' }],
    });
    expect((await line.gantry('get job web -o yaml')).out).toMatch(
      /^apiVersion: gantry.dev\/v1\nkind: Job\nmetadata:\n/,
    );
    expect((await line.gantry('get jobs -o custom-columns=N:.metadata.name,R:.spec.replicas')).out).toBe(
      'N     R\nweb   2\n',
    );
  });

  it('namespaces,volumes prints the columns of volumes only for claims', async () => {
    await line.cluster.client.create(Namespace, { metadata: { name: 'listed' } });
    await line.cluster.client.create(PersistentVolumeClaim, {
      metadata: { namespace: 'listed', name: 'data' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    });
    const tables = (await line.gantry('get namespaces,volumes -A')).out.split('\n\n');
    expect(tables.map((table) => table.includes('LAST BACKUP'))).toEqual([false, true]);
  });

  it('volumes -w prints the columns of volumes for each change of a claim', async () => {
    const { client } = line.cluster;
    const key = { namespace: 'default', name: 'data' };
    await client.create(PersistentVolumeClaim, {
      metadata: key,
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    });
    const interrupt = new AbortController();
    let deletion: Promise<unknown> | undefined;
    const { out } = await line.gantry('get volumes -w', {
      signal: interrupt.signal,
      onOut: (soFar) => {
        deletion ??= client.delete(PersistentVolumeClaim, key);
        if (soFar.split('\n').length > 3) interrupt.abort();
      },
    });
    await deletion;
    expect(out).toMatch(/^NAME .* HEALTH +LAST BACKUP\ndata .* 1Gi .* Pending .*\ndata .* 1Gi /);
  });

  it('-w prints existing objects, then every change and deletion', async () => {
    await apply(job('web'));
    const interrupt = new AbortController();
    const { client } = line.cluster;
    const key = { namespace: 'default', name: 'web' };
    let step = 0;
    const { out } = await line.gantry('get jobs -w --output-watch-events', {
      signal: interrupt.signal,
      onOut: (soFar) => {
        const rows = soFar.split('\n').length - 1;
        if (rows === 2 && step === 0) {
          step = 1;
          void client.patch(Job, key, { type: 'merge', body: { spec: { replicas: 5 } } });
        }
        if (rows === 3 && step === 1) {
          step = 2;
          void client.delete(Job, key);
        }
        if (rows === 4) interrupt.abort();
      },
    });
    const rows = out
      .trimEnd()
      .split('\n')
      .map((row) => row.split(/ +/).slice(0, 4).join(' '));
    expect(rows).toEqual([
      'EVENT NAME TYPE READY',
      'ADDED web Service 0/2',
      'MODIFIED web Service 0/5',
      'DELETED web Service 0/5',
    ]);
  });

  it.each([
    ['get', 2, /specify which resources/],
    ['get jobs web -l a=b', 2, /cannot be combined with a selector/],
    ['get jbos', 1, /did you mean "jobs"/],
    ['get jobs -o xml', 2, /unknown output/],
    ['get jobs -l a=(', 1, /selector/],
    ['get job ../web', 1, /may not contain "\/"/],
    ['get job/.. ', 1, /may not be/],
    ['get jobs,tasks -w', 2, /only one resource type/],
    ['gett jobs', 2, /did you mean get/i],
    ['get jobs --wach', 2, /did you mean --watch/i],
    ['delete jobs', 2, /by name, with -l SELECTOR or with --all/],
    ['scale job web', 2, /--replicas/],
    ['apply', 2, /-f FILE/],
    ['apply -f /nowhere.yaml', 1, /no such file/],
    ['wait job/web --for=never', 2, /--for/],
  ])('%s exits with code %i and a short error', async (words, code, message) => {
    const ran = await line.gantry(words.trim());
    expect(ran).toMatchObject({ code, err: expect.stringMatching(message) });
    expect(ran.err.trimEnd().split('\n').length).toBeLessThanOrEqual(2);
  });
});

describe('trigger', () => {
  it('creates a job that the cron job owns, annotated with the scheduled time', async () => {
    const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };
    await line.cluster.client.create(CronJob, {
      metadata: { namespace: 'default', name: 'report' },
      spec: { schedule: '@yearly', jobTemplate: { metadata: { labels: { a: 'b' } }, spec: { template } } },
    });
    expect((await line.gantry('trigger cronjob/report')).out).toMatch(/^job\/report-\w{5} created\n$/);
    const { items } = await line.cluster.client.list(Job, { namespace: 'default', labelSelector: 'a=b' });
    expect(items).toMatchObject([
      {
        metadata: { ownerReferences: [{ kind: 'CronJob', name: 'report', controller: true }] },
        spec: {
          template: {
            metadata: { annotations: { 'gantry.dev/scheduled-at': expect.stringMatching(/^20/) } },
          },
        },
      },
    ]);
    expect((await line.gantry('trigger job/report')).err).toContain(
      'only cron jobs, cron workflows and workflow templates can be triggered, not jobs',
    );
  });
});

describe('scale, label, patch, cordon', () => {
  it('scale uses the scale subresource and honours --current-replicas', async () => {
    await apply(job('web'));
    expect((await line.gantry('scale job web --replicas 5')).out).toBe('job/web scaled\n');
    expect((await line.gantry('scale jobs/web --replicas=4 --current-replicas=2')).err).toContain(
      'has 5 replicas, not the expected 2',
    );
    expect((await line.gantry('scale job/web --replicas=4 --current-replicas=5')).code).toBe(0);
    expect((await line.gantry(['get', 'job', 'web', '-o', 'jsonpath={.spec.replicas}'])).out).toBe('4');
    expect((await line.gantry('scale cm/a --replicas=1')).err).toContain('cannot be scaled');
  });

  it('labels are set, protected from overwriting, and removed', async () => {
    await apply(job('web'));
    expect((await line.gantry('label job web a=b')).out).toBe('job/web labeled\n');
    expect((await line.gantry('label job web a=c')).err).toContain('--overwrite');
    expect((await line.gantry('label job web a=c --overwrite')).code).toBe(0);
    expect((await line.gantry('get jobs -l a=c -o name')).out).toBe('job.gantry.dev/web\n');
    expect((await line.gantry('label job web a-')).code).toBe(0);
    expect((await line.gantry('get jobs -l a -o name')).out).toBe('');
  });

  it('cordon and uncordon report their result', async () => {
    await line.cluster.client.create(Node, { metadata: { name: 'n1' } });
    expect((await line.gantry('cordon n1')).out).toBe('node/n1 cordoned\n');
    expect((await line.gantry('cordon node/n1')).out).toBe('node/n1 already cordoned\n');
    expect((await line.gantry('get node n1')).out).toContain('SchedulingDisabled');
    expect((await line.gantry('uncordon n1')).out).toBe('node/n1 uncordoned\n');
  });
});

describe('wait and delete', () => {
  it('wait exits when the condition is met', async () => {
    await apply(job('web'));
    const ended = line.gantry('wait job/web --for=jsonpath={.spec.replicas}=7 --timeout=60s');
    await line.gantry('scale job web --replicas 7');
    expect(await ended).toMatchObject({ code: 0, out: 'job/web condition met\n' });
  });

  it('wait fails after its timeout, or immediately if the object does not exist', async () => {
    await apply(job('web'));
    expect(await line.gantry('wait job/web --for=condition=Ready --timeout=5s')).toMatchObject({
      code: 1,
      err: 'error: timed out waiting for condition Ready of job/web\n',
    });
    expect((await line.gantry('wait job/nope --for=condition=Ready')).err).toContain('not found');
    expect((await line.gantry('wait job/nope --for=delete')).code).toBe(0);
  });

  it('wait fails when its object is deleted', async () => {
    await apply(job('web'));
    const ended = line.gantry('wait job/web --for=condition=Ready --timeout=60s');
    await line.gantry('wait job/web --for=create');
    await line.gantry('delete job web --cascade=background');
    expect(await ended).toMatchObject({ code: 1, err: expect.stringContaining('was deleted while waiting') });
  });

  it('patch without --type warns when replacing a list would give a different result', async () => {
    await apply(job('web'));
    const patch = (env: object[], ...flags: string[]) => {
      const containers = [{ name: 'main', command: ['sleep', '1'], env }];
      const body = JSON.stringify({ spec: { template: { spec: { containers } } } });
      return line.gantry(['patch', 'job', 'web', '-p', body, ...flags]);
    };
    const env = async () =>
      (await line.gantry('get job web -o jsonpath={.spec.template.spec.containers[0].env[*].name}')).out
        .split(' ')
        .sort();
    const quiet = { code: 0, err: '' };
    expect(await patch([{ name: 'A', value: 'a' }], '--type=merge')).toMatchObject(quiet);
    expect(await patch([{ name: 'A', value: 'b' }])).toMatchObject(quiet);
    expect(await patch([{ name: 'B', value: 'b' }])).toMatchObject({
      code: 0,
      err: expect.stringMatching(
        /^Warning: job\/web: the items of spec.template.spec.containers were merged .*--type=merge/,
      ),
    });
    expect(await patch([{ name: 'C', value: 'c' }], '--type=strategic')).toMatchObject(quiet);
    expect(await env()).toEqual(['A', 'B', 'C']);
  });

  it('delete waits until finalizers are removed', async () => {
    const map = 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: held, finalizers: [example.com/hold]}\n';
    await apply(map);
    const ended = line.gantry('delete cm held');
    expect((await line.gantry('wait cm/held --for=jsonpath={.metadata.deletionTimestamp}')).code).toBe(0);
    await line.gantry(['patch', 'cm', 'held', '-p', '{"metadata":{"finalizers":null}}']);
    expect(await ended).toMatchObject({ code: 0, out: 'configmap/held deleted\n' });
  });

  it('delete of a job also waits for its tasks to be deleted', async () => {
    await apply(job('web'));
    const ended = line.gantry('delete job web');
    const finalizers = 'jsonpath={.metadata.finalizers}';
    await line.gantry(['wait', 'job/web', '--for=jsonpath={.metadata.deletionTimestamp}']);
    // The garbage collector removes this finalizer once the job has no tasks.
    expect((await line.gantry(['get', 'job', 'web', '-o', finalizers])).out).toBe('["foregroundDeletion"]');
    await line.gantry(['patch', 'job', 'web', '-p', '{"metadata":{"finalizers":null}}']);
    expect((await ended).code).toBe(0);
  });

  it('delete accepts manifests, selectors, names and --ignore-not-found', async () => {
    await apply(`${job('a')}---\n${job('b')}`);
    expect((await line.gantry('delete --cascade=background -f -', { stdin: job('a') })).out).toBe(
      'job/a deleted\n',
    );
    expect((await line.gantry('delete jobs --all --cascade=background')).out).toBe('job/b deleted\n');
    expect(await line.gantry('delete job a --ignore-not-found')).toMatchObject({ code: 0 });
    expect((await line.gantry('delete job a')).code).toBe(1);
  });
});

describe('resolving a task argument', () => {
  const key = { namespace: 'default', name: 'web-0-0' };
  beforeEach(async () => {
    await line.cluster.client.create(Node, { metadata: { name: 'n1' } });
    await line.cluster.client.create(Task, {
      metadata: { ...key, labels: { 'gantry.dev/job': 'web' } },
      spec: { job: 'web', containers: [{ name: 'main', image: 'nope' }] },
    });
  });

  it.each(['web-0-0', 'task/web-0-0', 'task web-0-0', 'pod/web-0-0', 'job/web'])('why %s', async (words) => {
    expect((await line.gantry(`why ${words}`)).out).toContain('task default/web-0-0 is pending');
  });

  it('why answers for a job without tasks, and exec reports that it has none', async () => {
    const template = { spec: { containers: [{ name: 'main', command: ['ls'] }] } };
    await line.cluster.client.create(Job, {
      metadata: { namespace: 'default', name: 'idle' },
      spec: { type: 'Service', replicas: 0, template },
    });
    expect((await line.gantry('why job/idle')).out).toBe('job/idle is Progressing\n');
    expect((await line.gantry('exec job/idle -- ls')).err).toContain('has no task that is Running');
  });

  it.each(['why job/nope', 'exec job/nope -- ls'])(
    '%s reports that the job does not exist',
    async (words) => {
      expect((await line.gantry(words)).err).toMatch(/"nope" not found/);
    },
  );

  it('why starts with the waiting message of a task that its node cannot start', async () => {
    const { client } = line.cluster;
    const allocatable = {
      type: 'merge',
      body: { status: { allocatable: { cpu: '4', pods: '10' } } },
    } as const;
    await client.patch(Node, { name: 'n1' }, allocatable, { subresource: 'status' });
    await client.commit({ mode: 'AllOrNothing', binds: [{ ...key, node: 'n1' }] });
    const waiting = { reason: 'ImagePullBackOff', message: 'nobody has the image nope' };
    const containerStatuses = [{ name: 'main', ready: false, restartCount: 0, state: { waiting } }];
    const status = { type: 'merge', body: { status: { containerStatuses } } } as const;
    await client.patch(Task, key, status, { subresource: 'status' });
    expect((await line.gantry('why web-0-0')).out).toMatch(
      /^task\/web-0-0 is Unavailable.*\nCause: task web-0-0: nobody has the image/,
    );
    expect((await line.gantry('get task web-0-0 -o wide')).out).toContain('nobody has the image nope');
  });

  it('a job or service never resolves to a terminating task', async () => {
    const { client } = line.cluster;
    await client.patch(Task, key, { type: 'merge', body: { metadata: { finalizers: ['test.dev/held'] } } });
    const ready = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
    await client.patch(Task, key, { type: 'merge', body: { status: ready } }, { subresource: 'status' });
    const spec = { selector: { 'gantry.dev/job': 'web' }, ports: [{ port: 80 }] };
    await client.create(Service, { metadata: { namespace: 'default', name: 'web' }, spec });
    await client.delete(Task, key);
    const answers = [await line.gantry('exec job/web -- ls'), await line.gantry('port-forward svc/web :80')];
    await client.patch(Task, key, { type: 'merge', body: { metadata: { finalizers: [] } } });
    expect(answers[0]?.err).toContain('job/web has no task that is Running');
    expect(answers[1]?.err).toContain('svc/web has no task that is Running');
  });

  it('port-forward opens no port for a task that is missing or not running', async () => {
    expect((await line.gantry('port-forward nope :80')).err).toContain('"nope" not found');
    expect((await line.gantry('port-forward pod/web-0-0 :80')).err).toContain('not running: it is Pending');
  });
});

describe('unknown commands', () => {
  it('suggests kubectl for commands that only kubectl has', async () => {
    const ran = await line.gantry('run web --image=busybox');
    expect(ran).toMatchObject({ code: 2, out: '' });
    expect(ran.err).toContain("use 'kubectl run'");
    expect((await line.gantry('help --all')).out).not.toContain('taint');
  });

  it.each([
    ['-n default create configmap a --from-literal=a=b', "use 'kubectl create configmap'"],
    ['apply -k overlay', "use 'kubectl kustomize DIRECTORY | gantry apply -f -'"],
  ])('%s suggests the equivalent kubectl command', async (words, hint) => {
    expect(await line.gantry(words)).toMatchObject({ code: 2, err: expect.stringContaining(hint) });
  });
});

describe('describe', () => {
  it('shows why a task is pending, followed by its events, oldest first', async () => {
    const { client, clock } = line.cluster;
    const task = await client.create(Task, {
      metadata: { name: 'web-0-0', namespace: 'default' },
      spec: {
        containers: [{ name: 'main', command: ['sleep', '1'], resources: { requests: { cpu: '64' } } }],
      },
    });
    const since = new Date(clock.now()).toISOString();
    await client.patch(
      Task,
      task.metadata as { namespace: string; name: string },
      {
        type: 'merge',
        body: {
          status: {
            pending: {
              reason: 'Unschedulable',
              message: 'not enough cpu on 3 nodes',
              since,
              nodes: { total: 3, rejected: [{ filter: 'Fit', reason: 'not enough cpu', count: 3 }] },
              closest: { node: 'n2', short: { cpu: '60' } },
            },
          },
        },
      },
      { subresource: 'status' },
    );
    for (const [at, reason] of ['Second', 'First'].entries()) {
      await client.create(Event, {
        metadata: { name: `e${at}`, namespace: 'default' },
        involvedObject: { kind: 'Task', name: 'web-0-0', namespace: 'default', uid: task.metadata.uid ?? '' },
        reason,
        message: `the ${reason}`,
        type: 'Warning',
        lastTimestamp: new Date(clock.now() - at * 60_000).toISOString(),
      });
    }
    const { out } = await line.gantry('describe task web-0-0');
    expect(out).toMatch(/Why: +not enough cpu on 3 nodes/);
    expect(out).toMatch(/3 by Fit: +not enough cpu/);
    expect(out).toMatch(/Closest node: +n2: 60 cpu short/);
    expect(out.indexOf('the First')).toBeGreaterThan(0);
    expect(out.indexOf('the First')).toBeLessThan(out.indexOf('the Second'));
  });

  it('shows the resource requests of the tasks on a node', async () => {
    const { client } = line.cluster;
    await client.create(Node, { metadata: { name: 'n1' } });
    await client.patch(
      Node,
      { name: 'n1' },
      { type: 'merge', body: { status: { allocatable: { cpu: '4', memory: '8Gi', pods: '10' } } } },
      { subresource: 'status' },
    );
    await client.create(Task, {
      metadata: { name: 'web-0-0', namespace: 'default' },
      spec: {
        containers: [
          {
            name: 'main',
            command: ['sleep', '1'],
            resources: { requests: { cpu: '1' }, limits: { memory: '2Gi' } },
          },
        ],
      },
    });
    expect(
      await client.commit({
        mode: 'Incremental',
        binds: [{ namespace: 'default', name: 'web-0-0', node: 'n1' }],
      }),
    ).toEqual([undefined]);
    const { out } = await line.gantry('describe node n1');
    expect(out).toMatch(/cpu +1 \(25%\) +0 \(0%\)/);
    expect(out).toMatch(/memory +2Gi \(25%\) +2Gi \(25%\)/);
    expect(out).toMatch(/tasks +1 \(10%\)/);
  });

  it('shows the replicas of a job, and only the value sizes of a Secret', async () => {
    await apply(job('web'));
    expect((await line.gantry('describe job web')).out).toMatch(/Replicas: +2 desired, 0 current/);
    await line.gantry('create -f -', {
      stdin: 'apiVersion: v1\nkind: Secret\nmetadata: {name: s}\ndata: {password: aHVudGVyMg==}\n',
    });
    const { out } = await line.gantry('describe secret s');
    expect(out).toMatch(/password: +7 bytes/);
    expect(out).not.toContain('hunter2');
  });
});

describe('API discovery', () => {
  it('explain documents types and fields, and suggests corrections for typos', async () => {
    expect((await line.gantry('explain job.spec.update')).out).toMatch(
      /FIELD: update <Object>[\s\S]*maxSurge/,
    );
    expect((await line.gantry('explain job --recursive')).out).toMatch(
      /\n {8}containers\t<\[\]Object> -required-\n/,
    );
    expect((await line.gantry('explain job.spec.updat')).err).toContain('did you mean "update"');
  });

  it('api-resources and api-versions list what is served', async () => {
    expect((await line.gantry('api-resources')).out).toMatch(/\njobs +gj +gantry.dev\/v1 +true +Job\n/);
    expect((await line.gantry('api-versions')).out).toContain('gantry.dev/v1\n');
    expect((await line.gantry('version')).out).toMatch(/Client: v.*\nServer: v/);
  });
});
