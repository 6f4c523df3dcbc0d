/**
 * One use of every client command, in the order in which they run, with the files that they read. A case names
 * what its command prints. Where the work needs controllers or a real node, that is the reason why it stops.
 */

export const utf16 = (text: string): Buffer =>
  Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le');

const job = (name: string): string => `apiVersion: gantry.dev/v1
kind: Job
metadata: {name: ${name}}
spec:
  type: Service
  replicas: 1
  template: {spec: {containers: [{name: main, image: "shop:1"}]}}
`;

/** Most files are as PowerShell's `>` writes them. */
export const projectFiles = {
  'manifests/api.yaml': utf16(job('api')),
  'other.yaml': utf16(job('other')),
  'patch.yaml': utf16('metadata:\n  labels: {patched: "yes"}\n'),
  'password.txt': utf16('\n'),
  'profile.yaml': utf16('extends: pack\n'),
  'nodes.csv': utf16('name,cpu,memory\nn1,8,32Gi\n'),
  'tasks.csv': utf16('arrival,cpu,memory,duration\n0,2,4Gi,60\n'),
  'shop/compose.yaml': utf16('services:\n  shop:\n    image: shop:1\n'),
  'shop.tar': 'archive',
};

/** The arguments, and what the output contains. A command that keeps running is interrupted at that output. */
export type Case = [words: string, output: string | RegExp, keepsRunning?: true];

export const clientCases: Record<string, Case> = {
  help: ['get', 'Usage: gantry get'],
  completion: ['zsh', '#compdef'],
  version: ['', 'Server: v'],
  status: ['', '1 of 1 ready'],
  'config current-context': ['', 'office'],
  'config get-contexts': ['', 'office'],
  'config use-context': ['office', 'Switched'],
  'api-resources': ['', 'SHORTNAMES'],
  'api-versions': ['', 'apps/v1'],
  explain: ['job.spec.replicas', 'FIELD: replicas'],
  apply: ['-f manifests', 'job/api created'],
  create: ['-f other.yaml', 'job/other created'],
  convert: ['-f shop', 'kind: Job'],
  diff: ['-f shop', 'job/shop created'],
  get: ['jobs -w', 'web', true],
  describe: ['job/web', '1 desired'],
  tree: ['job/web', 'task/web-0-0'],
  wait: ['task/web-0-0 --for=condition=Ready', 'condition met'],
  'rollout status': ['job/web', '1 ready'],
  why: ['task/web-0-0', 'is Healthy'],
  plan: ['-f other.yaml --profile profile.yaml', 'would be placed'],
  sim: ['--nodes nodes.csv --trace tasks.csv', '1 placed'],
  rebalance: ['--dry-run', 'nothing to move'],
  timeline: ['', 'Created'],
  usage: ['', 'CPU-HOURS'],
  'top nodes': ['', 'not available yet'],
  'top tasks': ['', 'not available yet'],
  'top traffic': ['', 'no requests'],
  'top jobs': ['', 'no metrics found'],
  logs: ['web-0-0', 'listening'],
  exec: ['web-0-0 -- echo hello', 'hello'],
  attach: ['web-0-0', /^$/],
  cp: ['shop.tar web-0-0:shop.tar', /^$/],
  'port-forward': ['web-0-0 :80', 'Forwarding from', true],
  dashboard: ['', 'Dashboard: http', true],
  mesos: ['--listen 127.0.0.1:0', 'Master: http', true],
  run: ['--upload shop --detach -- ls', 'uploaded 1 file'],
  patch: ['job/api --patch-file patch.yaml', 'patched'],
  label: ['job/api a=b', 'labeled'],
  annotate: ['job/api a=b', 'annotated'],
  scale: ['job/api --replicas 2', 'scaled'],
  'set image': ['job/api main=shop:2', 'image updated'],
  'set env': ['job/api A=b', 'env updated'],
  'set resources': ['job/api --requests cpu=1', 'resources updated'],
  history: ['job/api', 'REVISION'],
  undo: ['job/api', 'reverted'],
  expose: ['job/api --port 80 --host shop.example', 'ingress/api created'],
  'rollout restart': ['job/api', 'restarted'],
  'rollout history': ['job/web', 'REVISION'],
  'rollout undo': ['job/api', 'reverted'],
  'rollout pause': ['job/api', 'only Deployments'],
  'rollout resume': ['job/api', 'only Deployments'],
  'rollout promote': ['job/api', 'has not observed'],
  'rollout abort': ['job/api', 'no staged release'],
  delete: ['-f other.yaml --no-wait', 'job/other deleted'],
  'app catalog': ['', 'postgresql'],
  'app create': ['shop --git https://git.example/shop.git --no-wait', 'application/shop created'],
  'app list': ['', 'Progressing'],
  'app sync': ['shop --no-wait', 'sync requested'],
  'app history': ['shop', 'no release yet'],
  'app rollback': ['shop', 'no earlier release'],
  'app key': ['', /^age1/],
  'app delete': ['shop --timeout 1s', 'waiting for the deletion'],
  trigger: ['cronjob/daily', '"daily" not found'],
  submit: ['train', '"train" not found'],
  retry: ['train', '"train" not found'],
  approve: ['train', '"train" not found'],
  reject: ['train', '"train" not found'],
  stop: ['train', '"train" not found'],
  backfill: ['daily --from 2026-01-01 --to 2026-01-02', '"daily" not found'],
  cordon: ['n1', 'n1 cordoned'],
  uncordon: ['n1', 'n1 uncordoned'],
  drain: ['n2', '"n2" not found'],
  remove: ['n2', '"n2" not found'],
  'token create': ['', 'does not publish its CA'],
  'token list': ['', 'EXPIRES IN'],
  'token delete': ['abcdef', 'abcdef not found'],
  'image list': ['', 'sha256:1'],
  'image load': ['shop.tar', 'loaded on n1'],
  'image save': ['shop:1 -o saved.tar', 'saved to saved.tar'],
  'image pull': ['shop:1', 'pulled on n1'],
  'image copy': ['localhost:1/shop:1', 'no node of this cluster can store images'],
  'image delete': ['shop:1', 'is not stored'],
  'image prune': ['', 'freed'],
  'volume snapshot': ['data', '"data" not found'],
  'volume clone': ['data --as copy', '"data" not found'],
  'volume backup': ['data', '"data" not found'],
  'volume restore': ['data', 'no completed backup'],
  'volume backup-target': ['/mnt/backups --password-file password.txt', 'password.txt is empty'],
  'volume move': ['data', '"data" not found'],
  'volume convert': ['data', '"data" not found'],
  'storage enable': ['--timeout 1s', 'needs 3 nodes'],
  'storage status': ['', 'is not enabled'],
  'storage disable': ['', 'is disabled'],
  backup: ['today.backup', ' entries'],
  restore: ['today.backup', 'Nothing to restore'],
  'key list': ['', 'encrypts'],
  'key save': ['keys.txt', 'keys saved'],
  'key add': ['keys.txt', 'can now be read'],
  'key rotate': ['', 'now encrypts'],
  'certificate root': ['', 'no ingress CA yet'],
  'certificate revoke': ['--user ben', 'revoked all certificates'],
  'certificate revoked': ['', 'ben'],
  'certificate rotate-ca': ['--timeout 1s', 'can rotate its CA'],
  'certificate rotate-sa-key': ['--timeout 1s', 'no API server can take part'],
  kubeconfig: ['', 'certificate-authority-data'],
  'member add': ['east --member-context missing', 'no context "missing"'],
  'member remove': ['east', '"east" not found'],
};

/** The client commands that have a test of their own. */
export const loginCommands = ['login', 'credential'];

/** These commands check the platform in their own code, and give advice that is specific to builds. */
export const buildCommands = ['build -t shop:1', 'image prune --build-cache'];

/** These work on this machine or on a cluster, depending on their flags and on what they find. */
export const mixedCommands = ['doctor'];
