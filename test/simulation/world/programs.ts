/** What runs in containers: models of users' programs, and the real deployer. The image's tag selects a defect. */
import { NetworkPolicy, Service } from '../../../api/kinds/resources.ts';
import { serviceAccountUser } from '../../../api/server/user.ts';
import { stepLabel } from '../../../controllers/nodes/node-maintenance/host-tasks.ts';
import { systemClock as clock } from '../../../lib/clock.ts';
import { bootId } from '../../../nodeagent/node/machine.ts';
import { Deployer } from '../../../operations/apps/deployer/deployer.ts';
import { GitRepository } from '../../../operations/apps/deployer/git-repository.ts';
import { clusterBuildTools } from '../../../operations/build/build-tools.ts';
import { delay, delayBetween, kernel } from '../kernel/kernel.ts';
import { logger, trace } from '../kernel/trace.ts';
import { runDataTask } from './data-tasks.ts';
import { readRows, writeRows } from './rows.ts';
import { type Container, ProgramFailure } from './runtime.ts';

const forever = (): Promise<never> => new Promise(() => {});

/** A program returns its termination message. */
const programs: Record<string, (container: Container) => Promise<unknown>> = {
  async serve(container) {
    await startUp(container);
    return forever();
  },

  async database(container) {
    await startUp(container);
    const { host, task } = container;
    for (; ; await delay(3000)) {
      const found = readRows(host, container.sourceOf('/data'));
      const row = `${task.metadata.namespace} ${kernel.nowMs}\n`;
      writeRows(host, container.sourceOf('/data'), found + row);
      for (const listener of host.world.onRow) listener(container, found, row);
    }
  },

  async work(container) {
    await startUp(container);
    await delay(Number(container.spec.args[1]) * 1000);
  },

  async 'gantry-deploy'(container) {
    const { namespace = '' } = container.task.metadata;
    const account = serviceAccountUser(namespace, container.task.spec.serviceAccountName ?? '');
    const client = container.host.world.network.client({
      ...account,
      groups: [...account.groups, 'system:authenticated'],
    });
    new Deployer({
      client,
      namespace,
      name: container.spec.args.at(-1)!,
      clock,
      logger,
      repository: new GitRepository(container.sourceOf('/work')!, {}),
      buildTools: clusterBuildTools({ client, config: { server: 'https://s1', namespace } }),
      clientWith: (onWarning) => client.withWarningHandler(onWarning),
      env: {},
      onLog: (line) => trace.add(() => line),
    }).start();
    container.works = () => true;
    return forever();
  },

  sh: (container) =>
    container.task.metadata.labels?.[stepLabel] ? maintain(container) : runDataTask(container),
};

export function runProgramOf(container: Container): void {
  const program = programs[container.task.spec.containers[0]?.command?.[0] ?? '']!;
  container.after(1, () =>
    program(container).then(
      (result) => container.exit(0, JSON.stringify(result)),
      (error: unknown) => {
        if (!(error instanceof ProgramFailure)) throw error;
        container.log += `${error.message}\n`;
        container.exit(1, error.message);
      },
    ),
  );
}

async function startUp(container: Container): Promise<void> {
  const { IMAGE = '', PASSWORD = '', MODE } = container.env;
  await delayBetween(100, 3000);
  if (IMAGE.endsWith(':crash')) throw new ProgramFailure('Error: cannot find module');
  if (PASSWORD.startsWith('wrong')) throw new ProgramFailure('Error: password authentication failed');
  if (MODE === 'wrong') throw new ProgramFailure('Error: invalid configuration');
  container.works = () => !IMAGE.endsWith(':unready') && reachesUpstream(container);
}

/** Models a request to the Service in the variable UPSTREAM. A NetworkPolicy denies all traffic to its tasks. */
function reachesUpstream({ env, host, task }: Container): boolean {
  if (env['UPSTREAM'] === undefined) return true;
  const { namespace } = task.metadata;
  const { objects, running } = host.world;
  const app = objects.get(Service, `${namespace}/${new URL(env['UPSTREAM']).hostname}`)?.spec.selector?.[
    'app'
  ];
  const isDenied = objects
    .list(NetworkPolicy)
    .some(
      ({ metadata, spec }) =>
        metadata.namespace === namespace && spec?.podSelector?.matchLabels?.['app'] === app,
    );
  const isBackend = ({ task: { metadata } }: Container) =>
    metadata.namespace === namespace && metadata.labels?.['app'] === app;
  return (
    app !== undefined &&
    !isDenied &&
    running.some((one) => isBackend(one) && host.reaches(one.host) && one.works())
  );
}

/** Models a step of a node maintenance. */
async function maintain({ spec, host }: Container): Promise<void> {
  const [step, boot] = spec.args.slice(3);
  if (boot && boot !== bootId())
    throw new ProgramFailure('the node has rebooted since this task was created');
  await delayBetween(500, 5000);
  if (step === 'reboot')
    host.world.process.after(Math.floor(kernel.random.next() * 500), () => host.powerOff(25_000));
}
