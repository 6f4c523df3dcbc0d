/** Typical mistakes, each with the cause that `gantry why` must name in its first three lines. */
import {
  claim,
  container,
  deployment,
  ingress,
  job,
  jobWithClaim,
  object,
  route,
  service,
  serving,
  shell,
  template,
} from './objects.ts';

export interface Mistake {
  mistake: string;
  objects: object[];
  /** The argument of `gantry why`. */
  ask: string;
  cause: RegExp;
  /** Matches the last line, if running that line must make the object healthy. */
  fix?: RegExp;
}

export const password = 'correct-horse-battery';
const fromSecret = (name: string): object => ({
  env: [{ name: 'PW', valueFrom: { secretKeyRef: { name, key: 'password' } } }],
});
const once = { type: 'Batch', backoffLimit: 0, task: { restartPolicy: 'Never' } };

/** Correct objects that the mistakes refer to. The test later breaks the two releases. */
export const workingObjects: object[] = [
  job('shop', { ...serving(8081), ports: [{ name: 'http', containerPort: 8081 }] }),
  service('shop', { app: 'shop' }, 'http'),
  object('v1 Secret', 'credentials', { stringData: { password } }),
  object('v1 ConfigMap', 'settings', { data: { color: 'red' } }),
  claim('data'),
  object('gateway.networking.k8s.io/v1 Gateway', 'public', {
    spec: { gatewayClassName: 'gantry', listeners: [{ name: 'http', port: 80, protocol: 'HTTP' }] },
  }),
  job(
    'release',
    {
      ...shell('[ "$MODE" = good ] || { echo "unknown mode $MODE"; exit 2; }; exec httpd -f -p 8080'),
      env: [{ name: 'MODE', value: 'good' }],
      readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 2 },
    },
    { replicas: 2, task: { hostNetwork: false } },
  ),
  deployment('store', {}),
  job('caller', shell('while :; do sleep 20 | nc shop.team.svc.cluster.local. 80; done'), {
    task: { hostNetwork: false },
  }),
];

export const mistakes: Mistake[] = [
  {
    mistake: 'a program that crashes',
    objects: [
      job('crash', {
        ...shell('printf "\\033[2Jconnecting\\a\\n"; echo "FATAL: password $PW refused"; exit 3'),
        ...fromSecret('credentials'),
      }),
    ],
    ask: 'job/crash',
    cause: /exited with code 3.*\nLog: FATAL: password \[redacted\] refused/,
  },
  {
    mistake: 'a failing init container',
    objects: [
      job(
        'init',
        {},
        { task: { initContainers: [container({ name: 'setup', ...shell('echo no schema; exit 4') })] } },
      ),
    ],
    ask: 'init',
    cause: /init container setup exited with code 4.*\nLog: no schema/,
  },
  {
    mistake: 'a service that exits',
    objects: [job('daemon', { command: ['true'] })],
    ask: 'job/daemon',
    cause: /exited with code 0.*in the foreground/,
  },
  {
    mistake: 'a command as one string',
    objects: [job('string', { command: ['sleep 100'] })],
    ask: 'job/string',
    cause: /"sleep …".*not found.*one item for each word/,
  },
  {
    mistake: 'a misspelt program',
    objects: [job('typo', shell('pyhton app.py'), once)],
    ask: 'job/typo',
    cause: /code 127.*\nLog: .*pyhton: not found/,
  },
  {
    mistake: 'a memory limit that is too low',
    objects: [
      job('hungry', {
        ...shell('dd if=/dev/zero of=/dev/null bs=40M count=1 && exec sleep 3600'),
        resources: { limits: { memory: '32Mi' } },
      }),
    ],
    ask: 'job/hungry',
    cause: /ran out of memory \(limit 32Mi\).*peak usage was 3\dMi/,
    fix: /--limits memory=64Mi/,
  },
  {
    mistake: 'a memory limit that is too low for a child process',
    objects: [
      job('parent', {
        ...shell('dd if=/dev/zero of=/dev/null bs=40M count=1 || exit 1; exec sleep 3600'),
        resources: { limits: { memory: '32Mi' } },
      }),
    ],
    ask: 'job/parent',
    cause: /exited with code 1.*killed one of its processes for lack of memory; its peak usage was 3\dMi/,
    fix: /--limits memory=64Mi/,
  },
  {
    mistake: 'memory: 128m',
    objects: [job('milli', { resources: { limits: { memory: '128m' } } })],
    ask: 'job/milli',
    cause: /128m.*use M or Mi/,
  },
  {
    mistake: 'a missing image',
    objects: [job('image', { image: 'absent:1' })],
    ask: 'job/image',
    cause: /absent:1/,
  },
  {
    mistake: 'runAsNonRoot with an image that runs as root',
    objects: [job('root', { securityContext: { runAsNonRoot: true } })],
    ask: 'job/root',
    cause: /would run as root/,
  },
  {
    mistake: 'a misspelt Secret',
    objects: [deployment('login', fromSecret('credentails'))],
    ask: 'deploy/login',
    cause: /Secret "credentails", which does not exist \(did you mean "credentials"/,
    fix: /patch deployment\/login/,
  },
  {
    mistake: 'a misspelt ConfigMap key',
    objects: [
      job('key', {
        env: [{ name: 'C', valueFrom: { configMapKeyRef: { name: 'settings', key: 'colour' } } }],
      }),
    ],
    ask: 'job/key',
    cause: /ConfigMap "settings" has no key "colour" \(did you mean "color"/,
    fix: /patch job\/key/,
  },
  {
    mistake: 'a volume of a missing ConfigMap',
    objects: [
      job(
        'files',
        { volumeMounts: [{ name: 'conf', mountPath: '/conf' }] },
        { task: { volumes: [{ name: 'conf', configMap: { name: 'nginx' } }] } },
      ),
    ],
    ask: 'job/files',
    cause: /ConfigMap "nginx", which does not exist/,
  },
  {
    mistake: 'a missing service account',
    objects: [job('account', {}, { task: { serviceAccountName: 'robot' } })],
    ask: 'job/account',
    cause: /ServiceAccount "robot", which does not exist/,
  },
  {
    mistake: 'priorityClassName: Production',
    objects: [job('priority', {}, { task: { priorityClassName: 'Production' } })],
    ask: 'job/priority',
    cause: /PriorityClass "Production", which does not exist \(did you mean "production"/,
    fix: /patch/,
  },
  {
    mistake: 'a nodeSelector that no node matches',
    objects: [job('ssd', {}, { task: { nodeSelector: { disk: 'ssd' } } })],
    ask: 'job/ssd',
    cause: /not scheduled.*disk=ssd/,
  },
  {
    mistake: 'a request that no node can satisfy',
    objects: [job('huge', { resources: { requests: { cpu: '5000' } } })],
    ask: 'job/huge',
    cause: /insufficient cpu/,
  },
  {
    mistake: 'an unknown scheduler',
    objects: [job('volcano', {}, { task: { schedulerName: 'volcano' } })],
    ask: 'job/volcano',
    cause: /no scheduler named volcano/,
    fix: /default-scheduler/,
  },
  {
    mistake: 'an unknown queue',
    objects: [job('queued', {}, { ...once, queue: 'research' })],
    ask: 'job/queued',
    cause: /Queue "research", which does not exist/,
  },
  {
    mistake: 'more replicas than nodes on a host port',
    objects: [job('many', { ...serving(8090), ports: [{ containerPort: 8090 }] }, { replicas: 2 })],
    ask: 'job/many',
    cause: /8090 in use.*hostNetwork: false/,
    fix: /"hostNetwork":false/,
  },
  {
    mistake: 'a clash on an undeclared port',
    objects: [job('clash', serving(8091), { replicas: 2 })],
    ask: 'job/clash',
    cause: /hostNetwork: false\nLog: .*in use/,
    fix: /"hostNetwork":false/,
  },
  {
    mistake: 'a wrong readiness port',
    objects: [
      job('probe', {
        ...serving(8092),
        readinessProbe: { httpGet: { path: '/', port: 8093 }, periodSeconds: 2 },
      }),
    ],
    ask: 'job/probe',
    cause: /readiness probe.*listens on 8092, not on 8093/,
    fix: /"value":8092/,
  },
  {
    mistake: 'a CPU limit that makes the probe time out',
    objects: [
      job('starved', {
        ...shell('sha256sum /dev/zero & exec nc -ll -p 8089 -e sleep 3'),
        resources: { limits: { cpu: '20m' } },
        readinessProbe: { httpGet: { port: 8089 }, periodSeconds: 5 },
      }),
    ],
    ask: 'job/starved',
    cause: /timed out after 1 s while the container waited for CPU; its CPU limit is 20m/,
  },
  {
    mistake: 'a wrong readiness path',
    objects: [
      job('path', {
        ...serving(8094),
        readinessProbe: { httpGet: { path: '/healthz', port: 8094 }, periodSeconds: 5 },
      }),
    ],
    ask: 'job/path',
    cause: /readiness probe.*HTTP 404; the probe checks \/healthz/,
  },
  {
    mistake: 'a failing liveness probe',
    objects: [
      job('live', { livenessProbe: { tcpSocket: { port: 8095 }, periodSeconds: 1, failureThreshold: 1 } }),
    ],
    ask: 'job/live',
    cause: /was killed: liveness probe failed.*8095/,
  },
  {
    mistake: 'a misspelt selector',
    objects: [service('selector', { app: 'shpo' }, 8081)],
    ask: 'svc/selector',
    cause: /app=shpo .* matches no task; the closest is job\/shop, with app=shop/,
    fix: /patch/,
  },
  {
    mistake: 'a selector with the wrong key',
    objects: [service('label', { name: 'shop' }, 8081)],
    ask: 'svc/label',
    cause: /name=shop .* the closest is job\/shop, with app=shop/,
    fix: /"name":null/,
  },
  {
    mistake: 'a wrong targetPort behind an Ingress',
    objects: [service('target', { app: 'shop' }, 8080), ingress('target', 'target')],
    ask: 'ingress/target',
    cause: /targetPort 8080, but task shop-0-0 listens on 8081/,
    fix: /patch service\/target/,
  },
  {
    mistake: 'a wrong targetPort for a container without ports',
    objects: [deployment('plain', serving(3000)), service('plain', { app: 'plain' }, 80)],
    ask: 'svc/plain',
    cause: /listens on 3000, not on 80/,
    fix: /"value":3000/,
  },
  {
    mistake: 'an unknown port name',
    objects: [service('named', { app: 'shop' }, 'web')],
    ask: 'svc/named',
    cause: /targetPort "web".*did you mean "http"/,
    fix: /patch/,
  },
  {
    mistake: 'a server on 127.0.0.1',
    objects: [deployment('local', serving('127.0.0.1:3000')), service('local', { app: 'local' }, 3000)],
    ask: 'svc/local',
    cause: /only on localhost.*listen on 0\.0\.0\.0/,
  },
  {
    mistake: 'a Service of a job without replicas',
    objects: [job('zero', serving(8096), { replicas: 0 }), service('zero', { app: 'zero' }, 8096)],
    ask: 'svc/zero',
    cause: /job\/zero is scaled to 0/,
    fix: /scale/,
  },
  {
    mistake: 'an Ingress without its Service',
    objects: [ingress('orphan', 'shops')],
    ask: 'ingress/orphan',
    cause: /Service "shops", which does not exist \(did you mean "shop"/,
    fix: /patch/,
  },
  {
    mistake: "an Ingress with the container's port",
    objects: [ingress('port', 'shop:8081')],
    ask: 'ingress/port',
    cause: /port 8081 of Service shop, which has only 80/,
    fix: /patch/,
  },
  {
    mistake: 'an Ingress without its certificate',
    objects: [ingress('tls', 'shop', { tls: [{ hosts: ['tls.example'], secretName: 'shop-tls' }] })],
    ask: 'ingress/tls',
    cause: /Secret shop-tls/,
  },
  {
    mistake: 'ingressClassName: nginx',
    objects: [ingress('nginx', 'shop', { ingressClassName: 'nginx' })],
    ask: 'ingress/nginx',
    cause: /IngressClass "nginx" does not exist/,
    fix: /patch/,
  },
  {
    mistake: 'an HTTPRoute to a program that crashes',
    objects: [service('crash', { app: 'crash' }, 8097), route('crash', 'public', 'crash')],
    ask: 'httproute/crash',
    cause: /task crash-0-\d+: container main exited with code 3/,
  },
  {
    mistake: 'an HTTPRoute without its Gateway',
    objects: [route('lost', 'edge', 'shop')],
    ask: 'httproute/lost',
    cause: /Gateway "edge", which does not exist/,
  },
  {
    mistake: 'a misspelt claim',
    objects: [jobWithClaim('claim', 'dta')],
    ask: 'job/claim',
    cause: /"dta", which does not exist \(did you mean "data"/,
    fix: /patch/,
  },
  {
    mistake: 'storageClassName: standard',
    objects: [claim('gp', { storageClassName: 'standard' }), jobWithClaim('class', 'gp')],
    ask: 'job/class',
    cause: /claim gp refers to StorageClass "standard", which does not exist.*local/,
  },
  {
    mistake: 'ReadWriteMany on a local volume',
    objects: [claim('team', { accessModes: ['ReadWriteMany'], storageClassName: 'local' })],
    ask: 'pvc/team',
    cause: /ReadWriteMany, which local volumes do not support/,
  },
  {
    mistake: 'a full volume behind an Ingress',
    objects: [
      claim('small'),
      jobWithClaim(
        'full',
        'small',
        shell('dd if=/dev/zero of=/data/f bs=1M count=48 conv=notrunc,fsync && exec httpd -f -p 8098'),
      ),
      service('full', { app: 'full' }, 8098),
      ingress('full', 'full'),
    ],
    ask: 'ingress/full',
    cause: /the volume of claim small is full/,
  },
  {
    mistake: 'a failed migration',
    objects: [
      job('migrate', shell('echo "ERROR: column exists"; exit 1'), once),
      job('api', {}, { after: [{ job: 'migrate' }] }),
    ],
    ask: 'job/api',
    cause: /waits for job migrate, which failed.*code 1\nLog: ERROR: column exists/,
  },
  {
    mistake: 'a misspelt dependency',
    objects: [job('worker', {}, { after: [{ job: 'shopp' }] })],
    ask: 'job/worker',
    cause: /Job "shopp", which does not exist \(did you mean "shop"/,
    fix: /patch/,
  },
  {
    mistake: 'a failing workflow step',
    objects: [
      object('gantry.dev/v1 Workflow', 'etl', {
        spec: {
          steps: [
            {
              name: 'load',
              job: {
                type: 'Batch',
                backoffLimit: 0,
                template: template('etl', shell('echo bad row; exit 5'), once.task),
              },
            },
          ],
        },
      }),
    ],
    ask: 'workflow/etl',
    cause: /etl-load.*exited with code 5\nLog: bad row/,
  },
  {
    mistake: 'a suspended cron job',
    objects: [
      object('batch/v1 CronJob', 'dump', {
        spec: {
          schedule: '@yearly',
          suspend: true,
          jobTemplate: { spec: { template: template('dump', {}, once.task) } },
        },
      }),
    ],
    ask: 'dump',
    cause: /cronjob\.batch\/dump is suspended/,
    fix: /"suspend":false/,
  },
  {
    mistake: 'a bad version of a job',
    objects: [],
    ask: 'job/release',
    cause: /rollout is stuck.*exited with code 2.*\nLog: unknown mode bad/,
    fix: /undo job\/release/,
  },
  {
    mistake: 'a bad image tag in a Deployment',
    objects: [],
    ask: 'deploy/store',
    cause: /rollout is stuck.*busybox:v2/,
    fix: /undo deployment\/store/,
  },
];

/** Mistakes that never reach the cluster, with the error of `gantry apply`. */
export const refusedMistakes: [mistake: string, object: object, error: RegExp][] = [
  ['a misspelt field', job('field', {}, { replcas: 2 }), /replcas.*replicas/s],
  [
    'neither an image nor a command',
    job('empty', { image: undefined, command: undefined }),
    /containers\[0\].*command/s,
  ],
  ['a command that is not a list', job('scalar', { command: 'sleep 100' }), /containers\[0\]\.command/],
];
