import { describe, expect, it } from 'vitest';
import type { ContainerInfo, TaskInfo } from '../../../client/mesos/messages.ts';
import { LaunchError } from '../../../mesos/tasks/launch.ts';
import { groupDraft, taskDraft } from '../../../mesos/tasks/task-draft.ts';
import { info, launch, stored } from './tasks.ts';

const redis: ContainerInfo = { type: 'DOCKER', docker: { image: 'redis' } };
const own: ContainerInfo = { type: 'MESOS', mesos: { image: { type: 'DOCKER', docker: { name: 'redis' } } } };
const sandbox = { name: 'sandbox', mountPath: '/mnt/mesos/sandbox', readOnly: false };

function main(changes: Partial<TaskInfo>): object {
  return stored(taskDraft(info(changes), launch())).spec.containers[0]!;
}

describe('a Mesos task', () => {
  it('is owned by its framework and ignored by the default scheduler', () => {
    const { metadata, spec } = stored(taskDraft(info(), launch()));
    expect(metadata).toMatchObject({
      name: 'crawler-t1',
      namespace: 'default',
      labels: { 'gantry.dev/framework': 'crawler' },
      ownerReferences: [{ kind: 'Framework', name: 'crawler', uid: 'f-1' }],
    });
    expect(spec).toMatchObject({ schedulerName: 'frameworks', restartPolicy: 'Never' });
  });

  it.each<[string, Partial<TaskInfo>, object]>([
    ['a line for the shell', { command: { value: 'ls | wc' } }, { command: ['/bin/sh', '-c', 'ls | wc'] }],
    [
      'shell syntax, with $ escaped',
      { command: { value: 'a=$(date); kill $$' } },
      { command: ['/bin/sh', '-c', 'a=$$(date); kill $$$'] },
    ],
    [
      'a program whose arguments start with argv[0]',
      { command: { shell: false, value: '/bin/ls', arguments: ['ls', '-l'] } },
      { command: ['/bin/ls', '-l'], workingDir: '/mnt/mesos/sandbox' },
    ],
    [
      "the program of Docker's image, with arguments",
      { command: { shell: false, value: 'redis-server', arguments: ['-v'] }, container: redis },
      { image: 'redis', imagePullPolicy: 'IfNotPresent', args: ['redis-server', '-v'] },
    ],
    [
      'the image as it is',
      { command: { shell: false }, container: own },
      { image: 'redis', imagePullPolicy: 'IfNotPresent' },
    ],
    [
      'a line in the sandbox, where the image has no directory for it',
      { command: { value: './start' }, container: own },
      { command: ['/bin/sh', '-c', '[ "$PWD" != / ] || cd "$MESOS_SANDBOX"; ./start'] },
    ],
    [
      'the newest image',
      { container: { type: 'DOCKER', docker: { image: 'redis', force_pull_image: true } } },
      { imagePullPolicy: 'Always' },
    ],
  ])('runs %s', (_, changes, expected) => expect(main(changes)).toMatchObject(expected));

  it('requests host networking only if it needs it', () => {
    const hostNetworkOf = (changes: Partial<TaskInfo>) =>
      taskDraft(info(changes), launch()).spec?.hostNetwork;
    const ranges = { range: [{ begin: 31000, end: 31000 }] };
    expect(hostNetworkOf({})).toBeUndefined();
    expect(hostNetworkOf({ resources: [{ name: 'ports', type: 'RANGES', ranges }] })).toBe(true);
    expect(hostNetworkOf({ container: { ...redis, docker: { image: 'redis', network: 'HOST' } } })).toBe(
      true,
    );
  });

  it('applies the supported Docker parameters', () => {
    const parameters = Object.entries({
      env: 'COLOUR=red=1',
      v: '/srv/data:/data:ro',
      hostname: 'crawl-1',
      net: 'bridge',
      'cap-add': 'NET_ADMIN',
      user: '1000:100',
      workdir: '/data',
      'log-driver': 'syslog',
    }).map(([key, value]) => ({ key, value }));
    const container: ContainerInfo = { type: 'DOCKER', docker: { image: 'redis', parameters } };
    const { spec } = stored(taskDraft(info({ container }), launch()));
    expect(spec).toMatchObject({ hostname: 'crawl-1', hostNetwork: false });
    expect(spec.volumes).toContainEqual({ name: 'main-0', hostPath: { path: '/srv/data' } });
    expect(spec.containers[0]).toMatchObject({
      env: expect.arrayContaining([{ name: 'COLOUR', value: 'red=1' }]),
      workingDir: '/data',
      securityContext: { runAsUser: 1000, runAsGroup: 100, capabilities: { add: ['NET_ADMIN'] } },
    });
  });

  it('gets the MESOS_* environment variables and those that its scheduler sets', () => {
    const variables = [
      { name: 'COLOUR', value: 'red' },
      { name: 'PLAIN', type: 'SECRET' as const, secret: { value: { data: 'aHVzaA==' } } },
      { name: 'KEPT', type: 'SECRET' as const, secret: { reference: { name: 'db', key: 'password' } } },
      { name: 'MESOS_TASK_ID', value: 'mine' },
    ];
    const field = (name: string, fieldPath: string) => {
      return { name, value: '', valueFrom: { fieldRef: { fieldPath } } };
    };
    const { env } = main({ command: { value: 'env', environment: { variables } } }) as { env: object[] };
    expect(env).toEqual([
      { name: 'MESOS_SANDBOX', value: '/mnt/mesos/sandbox' },
      { name: 'MESOS_DIRECTORY', value: '/mnt/mesos/sandbox' },
      { name: 'MESOS_TASK_ID', value: 'mine' },
      field('MESOS_EXECUTOR_ID', "metadata.annotations['gantry.dev/mesos-task-id']"),
      { name: 'MESOS_FRAMEWORK_ID', value: 'f-1' },
      field('MESOS_AGENT_ID', 'spec.nodeName'),
      field('MESOS_SLAVE_ID', 'spec.nodeName'),
      { name: 'MESOS_ALLOCATION_ROLE', value: '*' },
      { name: 'COLOUR', value: 'red' },
      { name: 'PLAIN', value: 'hush' },
      { name: 'KEPT', value: '', valueFrom: { secretKeyRef: { name: 'db', key: 'password' } } },
    ]);
  });

  const scalar = (name: string, value: number) => ({ name, type: 'SCALAR' as const, scalar: { value } });

  it.each<[string, Partial<TaskInfo>, object]>([
    [
      'requests, and a memory limit equal to its request',
      { resources: [scalar('cpus', 0.2), scalar('mem', 128), scalar('disk', 10), scalar('gpus', 1)] },
      {
        requests: { cpu: '200m', memory: '128Mi', 'ephemeral-storage': '10Mi', 'gantry.dev/gpu-milli': '1k' },
        limits: { memory: '128Mi' },
      },
    ],
    [
      'the limits that it specifies',
      {
        resources: [scalar('cpus', 1), scalar('mem', 64)],
        limits: { cpus: { value: 2 }, mem: { value: 'Infinity' } },
      },
      { requests: { cpu: '1', memory: '64Mi' }, limits: { cpu: '2' } },
    ],
  ])('has %s', (_, changes, resources) => expect(main(changes)).toMatchObject({ resources }));

  const ports = {
    name: 'ports',
    type: 'RANGES' as const,
    ranges: { range: [{ begin: 31_000, end: 31_001 }] },
  };

  it('uses host ports directly, or maps them into its own network', () => {
    expect(main({ resources: [ports] })).toMatchObject({
      ports: [{ containerPort: 31_000 }, { containerPort: 31_001 }],
    });
    const port_mappings = [{ host_port: 31_000, container_port: 80, protocol: 'udp,tcp' }];
    const container = {
      type: 'DOCKER' as const,
      docker: { image: 'redis', network: 'BRIDGE' as const, port_mappings },
    };
    const { spec } = stored(taskDraft(info({ resources: [ports], container }), launch()));
    expect(spec).toMatchObject({
      hostNetwork: false,
      containers: [
        {
          ports: [
            { containerPort: 80, hostPort: 31_000, protocol: 'UDP' },
            { containerPort: 80, hostPort: 31_000, protocol: 'TCP' },
          ],
        },
      ],
    });
  });

  it('has no external network with network NONE, and is probed on loopback', () => {
    const container: ContainerInfo = { type: 'DOCKER', docker: { image: 'redis', network: 'NONE' } };
    const task = info({ container, health_check: { tcp: { port: 80 } }, resources: [ports] });
    expect(stored(taskDraft(task, launch())).spec).toMatchObject({
      hostNetwork: false,
      offline: true,
      containers: [{ livenessProbe: { tcpSocket: { host: '127.0.0.1', port: 80 } } }],
    });
  });

  it.each<[string, Partial<ContainerInfo>, object, object]>([
    [
      'a path of its node',
      { volumes: [{ container_path: '/data', host_path: '/srv/data', mode: 'RO' }] },
      { name: 'main-0', hostPath: { path: '/srv/data' } },
      { name: 'main-0', mountPath: '/data', readOnly: true },
    ],
    [
      'a place in its sandbox',
      {
        volumes: [
          {
            container_path: '/tmp',
            mode: 'RW',
            source: { type: 'SANDBOX_PATH', sandbox_path: { type: 'SELF', path: 'tmp' } },
          },
        ],
      },
      { name: 'sandbox', emptyDir: {} },
      { ...sandbox, mountPath: '/tmp', subPath: 'tmp' },
    ],
    [
      'an empty directory',
      { volumes: [{ container_path: 'cache', mode: 'RW' }] },
      { name: 'main-0', emptyDir: {} },
      { name: 'main-0', mountPath: '/mnt/mesos/sandbox/cache', readOnly: false },
    ],
  ])('mounts %s', (_, container, volume, mount) => {
    const { spec } = stored(taskDraft(info({ container: { type: 'MESOS', ...container } }), launch()));
    expect(spec.volumes).toContainEqual(volume);
    expect(spec.containers[0]!.volumeMounts).toEqual([sandbox, mount]);
  });

  it('maps its persistent volume to a claim name that is stable per agent', () => {
    const disk = { persistence: { id: 'data' }, volume: { container_path: 'data', mode: 'RW' as const } };
    const kept = (agent: string) => {
      const resources = [{ ...scalar('disk', 100), disk, reservations: [{ role: 'db' }] }];
      const { spec } = stored(taskDraft(info({ agent_id: { value: agent }, resources }), launch()));
      expect(spec.containers[0]!.resources.requests).toEqual({});
      return spec.volumes?.[1]?.persistentVolumeClaim?.claimName;
    };
    expect(kept('a-1')).toMatch(/^mesos-[0-9a-f]{16}$/);
    expect(kept('a-1')).toBe(kept('a-1'));
    expect(kept('a-1')).not.toBe(kept('a-2'));
  });

  it('gets probes that, as in Mesos, tolerate failures until the first success or the end of the grace period', () => {
    const probes = main({
      health_check: {
        type: 'HTTP',
        http: { port: 8080, path: '/health' },
        delay_seconds: 0,
        interval_seconds: 5,
        timeout_seconds: 1.5,
        grace_period_seconds: 20,
        consecutive_failures: 2,
      },
    });
    const asked = {
      httpGet: { host: '127.0.0.1', port: 8080, path: '/health', scheme: 'HTTP' },
      initialDelaySeconds: 0,
      periodSeconds: 5,
      timeoutSeconds: 2,
    };
    expect(probes).toMatchObject({
      startupProbe: { ...asked, failureThreshold: 6 },
      readinessProbe: { ...asked, failureThreshold: 1 },
      livenessProbe: { ...asked, failureThreshold: 2 },
    });
  });

  it("fetches its URIs in an init container that runs as the task's user", () => {
    const uris = [
      { value: 'https://example.com/tools.tgz', cache: true },
      { value: 'file:///srv/run.sh', executable: true, output_file: 'bin/run' },
    ];
    const resources = [scalar('cpus', 1), scalar('mem', 32)];
    const task = info({ command: { value: 'bin/run', user: '1000', uris }, resources });
    const { initContainers } = stored(taskDraft(task, launch())).spec;
    expect(initContainers).toMatchObject([
      {
        name: 'fetch',
        command: [
          'gantry-fetch',
          '--extract',
          '--cache',
          'https://example.com/tools.tgz',
          '--executable',
          '--output=bin/run',
          '/srv/run.sh',
        ],
        workingDir: '/mnt/mesos/sandbox',
        volumeMounts: [sandbox],
        resources: { requests: { memory: '0' }, limits: { memory: '256Mi' } },
        securityContext: { runAsUser: 1000 },
      },
    ]);
  });

  it('is probed at the container port of a bridged network, whether the check names the host or container port', () => {
    const port_mappings = [{ host_port: 31_000, container_port: 80 }];
    const container: ContainerInfo = {
      type: 'DOCKER',
      docker: { image: 'redis', network: 'BRIDGE', port_mappings },
    };
    for (const port of [80, 31_000])
      expect(main({ container, health_check: { tcp: { port } } })).toMatchObject({
        livenessProbe: { tcpSocket: { port: 80 } },
      });
  });

  it('is not killed when a check fails, unlike a health check', () => {
    const checked = main({ check: { type: 'COMMAND', command: { command: { value: 'test -e ready' } } } });
    expect(checked).toMatchObject({
      readinessProbe: { exec: { command: ['/bin/sh', '-c', 'test -e ready'] } },
    });
    expect(checked).not.toHaveProperty('livenessProbe');
  });

  it('takes its grace period and deadline from kill_policy and max_completion_time', () => {
    const seconds = (value: number) => ({ nanoseconds: value * 1e9 });
    const { spec } = stored(
      taskDraft(
        info({ kill_policy: { grace_period: seconds(9) }, max_completion_time: seconds(60) }),
        launch(),
      ),
    );
    expect(spec).toMatchObject({ terminationGracePeriodSeconds: 9, activeDeadlineSeconds: 60 });
    expect(stored(taskDraft(info(), launch())).spec.terminationGracePeriodSeconds).toBe(3);
  });

  it("runs as the command's user, or else as the framework's user", () => {
    const runAs = (user: string | undefined, framework: string, container?: ContainerInfo) => {
      const command = { value: 'id', ...(user ? { user } : {}) };
      const task = info({ command, ...(container ? { container } : {}) });
      return taskDraft(task, launch({ user: framework })).spec?.containers?.[0]?.securityContext;
    };
    expect(runAs('1000', 'root')).toEqual({ runAsUser: 1000 });
    expect(runAs(undefined, 'nobody')).toEqual({ runAsUser: 65_534, runAsGroup: 65_534 });
    expect(runAs(undefined, 'ada')).toEqual({});
    expect(runAs(undefined, 'root', redis)).toEqual({});
  });

  it.each<[string, Partial<TaskInfo>]>([
    ['command: is required', { command: undefined as never }],
    ['command.user: unknown user "ada"', { command: { value: 'id', user: 'ada' } }],
    [
      'command.uris[0].value: cannot fetch from hdfs',
      { command: { value: 'id', uris: [{ value: 'hdfs://names/a' }] } },
    ],
    [
      'container.docker.parameters[0].key: the Docker option --ulimit is not supported, because nodes do not run Docker',
      {
        container: {
          type: 'DOCKER',
          docker: { image: 'redis', parameters: [{ key: 'ulimit', value: 'nofile=9' }] },
        },
      },
    ],
    ['container.docker.image: is required', { container: { type: 'DOCKER' } }],
    [
      'container.mesos.image.type: APPC',
      { container: { type: 'MESOS', mesos: { image: { type: 'APPC' } } } },
    ],
    ['resources: unknown resource bugs', { resources: [scalar('bugs', 1)] }],
    [
      'container.volumes[0].source.sandbox_path: ".." must be a path inside the sandbox',
      {
        container: {
          type: 'MESOS',
          volumes: [{ container_path: '/a', source: { sandbox_path: { type: 'SELF', path: '..' } } }],
        },
      },
    ],
  ])('is rejected with an error that names the invalid field: %s', (message, changes) => {
    expect(() => taskDraft(info(changes), launch())).toThrow(LaunchError);
    expect(() => taskDraft(info(changes), launch())).toThrow(message);
  });
});

describe('a group of tasks', () => {
  const executor = { executor_id: { value: 'pod' }, type: 'DEFAULT' as const };

  it('becomes one task with a container per member, which can share sandbox paths', () => {
    const source = { type: 'SANDBOX_PATH', sandbox_path: { type: 'PARENT', path: 'shared' } };
    const container: ContainerInfo = {
      type: 'MESOS',
      volumes: [{ container_path: 'ours', mode: 'RW', source }],
    };
    const tasks = [info({ container }), info({ task_id: { value: 't2' } })];
    const { metadata, spec } = stored(groupDraft(executor, tasks, launch()));
    expect(metadata.name).toBe('crawler-pod');
    expect(spec.containers.map(({ name, volumeMounts }) => [name, volumeMounts])).toEqual([
      [
        'task-0',
        [
          { ...sandbox, subPath: 'tasks/task-0' },
          { ...sandbox, mountPath: '/mnt/mesos/sandbox/ours', subPath: 'shared' },
        ],
      ],
      ['task-1', [{ ...sandbox, subPath: 'tasks/task-1' }]],
    ]);
  });

  it('is rejected entirely if one member is invalid', () => {
    const tasks = [info(), info({ task_id: { value: 't2' }, command: { value: 'id', user: 'ada' } })];
    expect(() => groupDraft(executor, tasks, launch())).toThrow(
      expect.objectContaining({
        reason: 'REASON_TASK_GROUP_INVALID',
        message: expect.stringContaining('task t2: command.user'),
      }),
    );
  });
});
