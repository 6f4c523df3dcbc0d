/**
 * A test fixture with an in-process API server, Mesos masters, and schedulers that call them with the Mesos
 * JSON API. All share one virtual clock.
 */
import { Node, Task } from '../../api/kinds/resources.ts';
import type { NodeClient } from '../../api/server/agents/node-client.ts';
import type { Client } from '../../client/client.ts';
import type {
  FrameworkInfo,
  Offer,
  SchedulerEvent,
  TaskInfo,
  TaskStatus,
} from '../../client/mesos/messages.ts';
import { RecordReader } from '../../client/mesos/record-io.ts';
import { onClock, type TestCluster, testCluster } from '../../cluster/testing/test-cluster.ts';
import { silentLogger } from '../../lib/logger.ts';
import { seededRandom } from '../../lib/random.ts';
import type { RoleAccess } from '../../mesos/http/acls.ts';
import type { MesosResponse, ResponseStream } from '../../mesos/http/response.ts';
import { MesosService, type MesosServiceOptions } from '../../mesos/mesos-service.ts';

export class MesosCluster {
  readonly cluster: TestCluster;
  readonly #services: MesosService[] = [];
  #masters = 0;

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
  }

  /** Starts a cluster with a leading master and nodes that have 4 CPUs and `gpus` GPUs each. */
  static async start({
    nodes = ['n1'],
    gpus = 0,
    nodeClient,
  }: {
    nodes?: string[];
    gpus?: number;
    nodeClient?: NodeClient;
  } = {}): Promise<MesosCluster> {
    const mesos = new MesosCluster(await testCluster(nodeClient ? { nodeClient } : {}));
    for (const name of nodes) await mesos.addNode(name, '4', gpus);
    await mesos.addMaster();
    return mesos;
  }

  async addNode(name: string, cpu = '4', gpus = 0): Promise<void> {
    const { client } = this.cluster;
    await client.create(Node, { metadata: { name } });
    const capacity = { cpu, memory: '8Gi', pods: '100', 'ephemeral-storage': '10Gi' };
    const conditions = [{ type: 'Ready', status: 'True' }];
    const addresses = [{ type: 'InternalIP', address: '10.0.0.1' }];
    const devices = Array.from({ length: gpus }, (_, at) => ({ name: `gpu${at}` }));
    const body = { status: { capacity, allocatable: capacity, conditions, addresses, devices } };
    await client.patch(Node, { name }, { type: 'merge', body }, { subresource: 'status' });
  }

  /** Starts a master and waits until it serves requests, as the leader or as a standby. */
  async addMaster(
    client: Client = this.cluster.client,
    options: { region?: string; mayUseRole?: RoleAccess } = {},
  ): Promise<MesosService> {
    const service = this.startMaster(client, options);
    await this.cluster.until(async () => (await service.handle(request({}))).status !== 503);
    return service;
  }

  startMaster(
    client: Client = this.cluster.client,
    options: Partial<MesosServiceOptions> = {},
  ): MesosService {
    const number = ++this.#masters;
    const service = new MesosService({
      client,
      clock: this.cluster.clock,
      random: seededRandom(number),
      logger: silentLogger,
      identity: `m${number}`,
      namespace: 'default',
      address: { hostname: `m${number}`, port: 5050 },
      ...options,
    });
    service.start();
    this.#services.push(service);
    return service;
  }

  /** Stops a master and removes it from the fixture, to simulate its failure. */
  async kill(service: MesosService): Promise<void> {
    this.#services.splice(this.#services.indexOf(service), 1);
    await onClock(this.cluster.clock, service.stop());
  }

  get master(): MesosService {
    return this.#services[0]!;
  }

  /** Creates a scheduler, subscribes it and waits for its first event. */
  async scheduler(
    info: Partial<FrameworkInfo> = {},
    service: Pick<MesosService, 'handle'> = this.master,
  ): Promise<TestScheduler> {
    const scheduler = new TestScheduler(this, service, {
      user: 'me',
      name: 'fw',
      failover_timeout: 3600,
      ...info,
    });
    await scheduler.subscribe();
    return scheduler;
  }

  /** Writes the status of a single-container task, as the node agent does. */
  async report(name: string, state: object, phase = 'Running'): Promise<void> {
    const containerStatuses = [{ name: 'main', ready: false, restartCount: 0, state }];
    const body = { status: { phase, containerStatuses } };
    await this.cluster.client.patch(
      Task,
      { namespace: 'default', name },
      { type: 'merge', body },
      { subresource: 'status' },
    );
  }

  async stop(): Promise<void> {
    for (const service of [...this.#services]) await this.kill(service);
    await this.cluster.stop();
  }
}

export class TestScheduler {
  readonly events: SchedulerEvent[] = [];
  id = '';
  streamId = '';
  isOver = false;
  readonly info: FrameworkInfo;
  readonly #mesos: MesosCluster;
  readonly #service: Pick<MesosService, 'handle'>;
  #hangUp = (): void => {};

  constructor(mesos: MesosCluster, service: Pick<MesosService, 'handle'>, info: FrameworkInfo) {
    this.#mesos = mesos;
    this.#service = service;
    this.info = info;
  }

  async subscribe(): Promise<void> {
    const call = {
      type: 'SUBSCRIBE',
      ...(this.info.id ? { framework_id: this.info.id } : {}),
      subscribe: { framework_info: this.info },
    };
    // Retry until this master is the leader, as a real scheduler does.
    const answer = await this.#mesos.cluster.until(async () => {
      const given = await this.post(call);
      return [307, 503].includes(given.status) ? undefined : given;
    });
    if (answer.status !== 200) throw new Error(`${answer.status} ${answer.body}`);
    this.streamId = answer.headers?.['mesos-stream-id'] ?? '';
    this.#listen(answer.body as ResponseStream);
    const first = await this.#mesos.cluster.until(() => this.events[0]);
    if (first.type === 'SUBSCRIBED') this.id = first.subscribed.framework_id.value;
  }

  /** Closes the event stream, as if the scheduler had crashed. */
  hangUp(): void {
    this.#hangUp();
  }

  post(body: object, headers: Record<string, string> = {}): Promise<MesosResponse> {
    return this.#service.handle(request(body, headers));
  }

  /** Sends a call with this scheduler's framework ID and stream ID, and returns the HTTP status. */
  async call(type: string, part: object = {}): Promise<number> {
    const body = { framework_id: { value: this.id }, type, [type.toLowerCase()]: part };
    return (await this.post(body, { 'mesos-stream-id': this.streamId })).status;
  }

  /** Waits for the next unread offer. */
  offer(): Promise<Offer> {
    return this.#mesos.cluster.until(() => this.#take('OFFERS')?.offers.offers[0]);
  }

  /** Waits for the next unread status update and acknowledges it. */
  async update(): Promise<TaskStatus> {
    const { status } = await this.#mesos.cluster.until(() => this.#take('UPDATE')?.update);
    const { agent_id, task_id, uuid } = status;
    if (uuid !== undefined) await this.call('ACKNOWLEDGE', { agent_id, task_id, uuid });
    return status;
  }

  /** Accepts the offer and launches `tasks`, or a single task `t1` if none are given. */
  async launch(offer: Offer, ...tasks: Partial<TaskInfo>[]): Promise<number> {
    const task_infos = (tasks.length > 0 ? tasks : [{}]).map((task) => taskInfo(offer, task));
    const operations = [{ type: 'LAUNCH', launch: { task_infos } }];
    return this.call('ACCEPT', { offer_ids: [offer.id], operations });
  }

  #take<Type extends SchedulerEvent['type']>(
    type: Type,
  ): Extract<SchedulerEvent, { type: Type }> | undefined {
    const at = this.events.findIndex((event) => event.type === type);
    return at < 0 ? undefined : (this.events.splice(at, 1)[0] as Extract<SchedulerEvent, { type: Type }>);
  }

  #listen(stream: ResponseStream): void {
    const reader = new RecordReader();
    const listeners: (() => void)[] = [];
    this.#hangUp = () => {
      this.isOver = true;
      for (const closed of listeners.splice(0)) closed();
    };
    stream.connect({
      write: (record) => {
        for (const event of reader.read(record)) this.events.push(JSON.parse(event.toString()));
      },
      end: () => this.#hangUp(),
      onClose: (closed) => void listeners.push(closed),
    });
  }
}

export function taskInfo({ agent_id }: Pick<Offer, 'agent_id'>, task: Partial<TaskInfo> = {}): TaskInfo {
  return {
    name: 'task',
    task_id: { value: 't1' },
    agent_id,
    command: { value: 'sleep 1' },
    resources: [
      { name: 'cpus', type: 'SCALAR', scalar: { value: 1 } },
      { name: 'mem', type: 'SCALAR', scalar: { value: 64 } },
    ],
    ...task,
  };
}

/** The resources of a task that requests one GPU. */
export const withGpu: Partial<TaskInfo> = {
  resources: [
    { name: 'cpus', type: 'SCALAR', scalar: { value: 1 } },
    { name: 'gpus', type: 'SCALAR', scalar: { value: 1 } },
  ],
};

function request(body: object, headers: Record<string, string> = {}) {
  return {
    method: 'POST',
    path: '/api/v1/scheduler',
    headers: { 'content-type': 'application/json', ...headers },
    body: Buffer.from(JSON.stringify(body)),
  };
}
