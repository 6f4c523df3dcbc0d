/** Builders for every kind that creates tasks, and a test namespace with a user who may write those kinds. */
import type { User } from '../../../../api/server/user.ts';
import type { TestResponse, TestServer } from '../test-server.ts';

export const editor: User = { name: 'editor', groups: ['system:authenticated'] };
export const controllers: User = { name: 'system:gantry-controllers', groups: ['system:authenticated'] };

export interface TaskMaker {
  kind: string;
  /** The collection path, in which `*` stands for `/namespaces/NAME`. */
  path: string;
  /** The field path of the task spec in the object. */
  field: string;
  spec: (taskSpec: object) => object;
}

const labels = { app: 'a' };
const template = (spec: object) => ({ template: { metadata: { labels }, spec } });
const batch = (spec: object) => template({ restartPolicy: 'Never', ...spec });
const scheduled = (spec: object) => ({ schedule: '@daily', jobTemplate: { spec: batch(spec) } });
const inTemplate = 'spec.template.spec';
const inJobTemplate = 'spec.jobTemplate.spec.template.spec';

export const bareTasks: TaskMaker[] = [
  { kind: 'Task', path: '/apis/gantry.dev/v1*/tasks', field: 'spec', spec: (spec) => spec },
  { kind: 'Pod', path: '/api/v1*/pods', field: 'spec', spec: (spec) => spec },
];

export const gantryKinds: TaskMaker[] = [
  {
    kind: 'Job',
    path: '/apis/gantry.dev/v1*/jobs',
    field: inTemplate,
    spec: (spec) => ({ type: 'Service', ...template(spec) }),
  },
  { kind: 'CronJob', path: '/apis/gantry.dev/v1*/cronjobs', field: inJobTemplate, spec: scheduled },
  {
    kind: 'CronWorkflow',
    path: '/apis/gantry.dev/v1*/cronworkflows',
    field: 'spec.workflowSpec.steps[0].job.template.spec',
    spec: (spec) => ({ schedule: '@daily', workflowSpec: { steps: [{ name: 'step', job: batch(spec) }] } }),
  },
  {
    kind: 'Workflow',
    path: '/apis/gantry.dev/v1*/workflows',
    field: 'spec.steps[0].job.template.spec',
    spec: (spec) => ({ steps: [{ name: 'step', job: batch(spec) }] }),
  },
  {
    kind: 'WorkflowTemplate',
    path: '/apis/gantry.dev/v1*/workflowtemplates',
    field: 'spec.jobTemplates[0].job.template.spec',
    spec: (spec) => ({
      jobTemplates: [{ name: 'one', job: batch(spec) }],
      steps: [{ name: 'step', jobTemplate: 'one' }],
    }),
  },
];

export const kubernetesKinds: TaskMaker[] = [
  ...['Deployment', 'ReplicaSet', 'StatefulSet', 'DaemonSet'].map((kind) => ({
    kind,
    path: `/apis/apps/v1*/${kind.toLowerCase()}s`,
    field: inTemplate,
    spec: (spec: object) => ({ selector: { matchLabels: labels }, ...template(spec) }),
  })),
  {
    kind: 'ReplicationController',
    path: '/api/v1*/replicationcontrollers',
    field: inTemplate,
    spec: template,
  },
  { kind: 'Job of batch/v1', path: '/apis/batch/v1*/jobs', field: inTemplate, spec: batch },
  { kind: 'CronJob of batch/v1', path: '/apis/batch/v1*/cronjobs', field: inJobTemplate, spec: scheduled },
];

export const pathOf = ({ path }: Pick<TaskMaker, 'path'>, namespace: string): string =>
  path.replace('*', `/namespaces/${namespace}`);

/** A namespace in which `editor` has a ClusterRole. */
export class Team {
  readonly #server: TestServer;
  readonly name: string;

  private constructor(server: TestServer, name: string) {
    this.#server = server;
    this.name = name;
  }

  static async create(
    server: TestServer,
    metadata: { name: string; labels?: object },
    role = 'edit',
  ): Promise<Team> {
    await server.post('/api/v1/namespaces', { metadata });
    const team = new Team(server, metadata.name);
    await team.bind(role);
    return team;
  }

  async bind(role: string): Promise<void> {
    await this.#server.post(`/apis/rbac.authorization.k8s.io/v1/namespaces/${this.name}/rolebindings`, {
      metadata: { name: role },
      subjects: [{ kind: 'User', name: editor.name }],
      roleRef: { kind: 'ClusterRole', name: role },
    });
  }

  /** Creates an object of the kind with `taskSpec`. Returns the response and the URL of the new object. */
  async make(
    maker: Pick<TaskMaker, 'path' | 'spec'>,
    taskSpec: object,
    user = editor,
  ): Promise<TestResponse & { url: string }> {
    const spec = maker.spec({ containers: [{ name: 'main', image: 'busybox' }], ...taskSpec });
    const path = pathOf(maker, this.name);
    const answer = await this.#server.post(path, { metadata: { generateName: 'made-' }, spec }, { user });
    return { ...answer, url: `${path}/${answer.body.metadata?.name}` };
  }
}
