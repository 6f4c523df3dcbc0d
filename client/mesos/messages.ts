/**
 * The messages of the Mesos v1 scheduler, executor and operator APIs in their JSON form: snake_case names,
 * enums as strings, bytes in base64, and integer nanoseconds. Only the fields that Gantry uses are declared.
 */

export interface Value {
  value: string;
}

export interface Labels {
  labels?: { key: string; value?: string }[];
}

export interface FrameworkInfo {
  user: string;
  name: string;
  id?: Value;
  /** How long the master waits for a disconnected framework before removing it, in seconds. */
  failover_timeout?: number;
  checkpoint?: boolean;
  /** The single role of a scheduler without the MULTI_ROLE capability. */
  role?: string;
  roles?: string[];
  hostname?: string;
  principal?: string;
  webui_url?: string;
  capabilities?: { type?: string }[];
  labels?: Labels;
}

export interface Range {
  begin: number;
  end: number;
}

export interface Resource {
  /** The resource name: cpus, mem (MiB), disk (MiB), gpus or ports. */
  name: string;
  type: 'SCALAR' | 'RANGES' | 'SET';
  scalar?: { value: number };
  ranges?: { range?: Range[] };
  set?: { item?: string[] };
  role?: string;
  reservation?: { principal?: string; labels?: Labels };
  reservations?: { type?: 'STATIC' | 'DYNAMIC'; role?: string; principal?: string; labels?: Labels }[];
  disk?: {
    persistence?: { id: string; principal?: string };
    volume?: Volume;
    source?: Record<string, unknown>;
  };
  allocation_info?: { role?: string };
  revocable?: Record<string, never>;
}

export interface Attribute {
  name: string;
  type: 'SCALAR' | 'RANGES' | 'SET' | 'TEXT';
  text?: Value;
  scalar?: { value: number };
}

export interface Offer {
  id: Value;
  framework_id: Value;
  agent_id: Value;
  hostname: string;
  url?: { scheme: string; address: { hostname?: string; ip?: string; port: number }; path?: string };
  resources?: Resource[];
  attributes?: Attribute[];
  executor_ids?: Value[];
  allocation_info?: { role?: string };
  domain?: { fault_domain?: { region: { name: string }; zone: { name: string } } };
  unavailability?: Unavailability;
}

export interface Unavailability {
  start: { nanoseconds: number };
  duration?: { nanoseconds: number };
}

export interface InverseOffer {
  id: Value;
  framework_id: Value;
  agent_id?: Value;
  unavailability: Unavailability;
  resources?: Resource[];
}

export interface EnvironmentVariable {
  name: string;
  type?: 'VALUE' | 'SECRET' | 'UNKNOWN';
  value?: string;
  secret?: { type?: string; reference?: { name: string; key?: string }; value?: { data: string } };
}

export interface Uri {
  value: string;
  executable?: boolean;
  /** Whether to extract a fetched archive. Defaults to true. */
  extract?: boolean;
  cache?: boolean;
  output_file?: string;
}

export interface CommandInfo {
  uris?: Uri[];
  environment?: { variables?: EnvironmentVariable[] };
  /** Whether to run `value` with `sh -c`. Defaults to true. */
  shell?: boolean;
  value?: string;
  arguments?: string[];
  user?: string;
}

export interface Volume {
  mode?: 'RW' | 'RO';
  container_path: string;
  host_path?: string;
  image?: Image;
  source?: {
    type?: string;
    host_path?: { path: string };
    sandbox_path?: { type?: string; path: string };
    secret?: EnvironmentVariable['secret'];
  };
}

export interface Image {
  type: 'DOCKER' | 'APPC';
  docker?: { name: string };
  cached?: boolean;
}

export interface PortMapping {
  host_port: number;
  container_port: number;
  protocol?: string;
}

export interface ContainerInfo {
  type: 'DOCKER' | 'MESOS';
  volumes?: Volume[];
  hostname?: string;
  docker?: {
    image: string;
    network?: 'HOST' | 'BRIDGE' | 'NONE' | 'USER';
    port_mappings?: PortMapping[];
    privileged?: boolean;
    parameters?: { key: string; value: string }[];
    force_pull_image?: boolean;
  };
  mesos?: { image?: Image };
  network_infos?: { name?: string; port_mappings?: PortMapping[] }[];
  linux_info?: {
    /** The Linux capabilities to grant, such as NET_ADMIN. */
    effective_capabilities?: { capabilities?: string[] };
    bounding_capabilities?: { capabilities?: string[] };
    /** The deprecated name of `effective_capabilities`. */
    capability_info?: { capabilities?: string[] };
  };
  tty_info?: Record<string, unknown>;
}

interface Checked {
  delay_seconds?: number;
  interval_seconds?: number;
  timeout_seconds?: number;
  command?: CommandInfo | { command: CommandInfo };
  http?: { scheme?: string; port: number; path?: string; statuses?: number[] };
  tcp?: { port: number };
}

export interface HealthCheck extends Checked {
  type?: 'COMMAND' | 'HTTP' | 'TCP';
  consecutive_failures?: number;
  grace_period_seconds?: number;
}

export interface CheckInfo extends Checked {
  type?: 'COMMAND' | 'HTTP' | 'TCP';
}

export interface ExecutorInfo {
  type?: 'UNKNOWN' | 'DEFAULT' | 'CUSTOM';
  executor_id: Value;
  framework_id?: Value;
  command?: CommandInfo;
  container?: ContainerInfo;
  resources?: Resource[];
  name?: string;
  source?: string;
  data?: string;
  shutdown_grace_period?: { nanoseconds: number };
  labels?: Labels;
}

export interface TaskInfo {
  name: string;
  task_id: Value;
  agent_id: Value;
  resources?: Resource[];
  /** The limits for cpus and mem, which let the task burst above its guaranteed resources. */
  limits?: Record<string, { value: number | 'Infinity' }>;
  /** Except in a task group, exactly one of `executor` and `command` must be set. */
  executor?: ExecutorInfo;
  command?: CommandInfo;
  container?: ContainerInfo;
  health_check?: HealthCheck;
  check?: CheckInfo;
  kill_policy?: { grace_period?: { nanoseconds: number } };
  data?: string;
  labels?: Labels;
  discovery?: Record<string, unknown>;
  max_completion_time?: { nanoseconds: number };
}

export type TaskState =
  | 'TASK_STAGING'
  | 'TASK_STARTING'
  | 'TASK_RUNNING'
  | 'TASK_KILLING'
  | 'TASK_FINISHED'
  | 'TASK_FAILED'
  | 'TASK_KILLED'
  | 'TASK_ERROR'
  | 'TASK_LOST'
  | 'TASK_DROPPED'
  | 'TASK_UNREACHABLE'
  | 'TASK_GONE'
  | 'TASK_GONE_BY_OPERATOR'
  | 'TASK_UNKNOWN';

export interface TaskStatus {
  task_id: Value;
  state: TaskState;
  message?: string;
  source?: 'SOURCE_MASTER' | 'SOURCE_AGENT' | 'SOURCE_EXECUTOR';
  /** A Mesos reason code, such as REASON_RECONCILIATION. */
  reason?: string;
  data?: string;
  agent_id?: Value;
  executor_id?: Value;
  /** The time of the status update, in seconds since the epoch. */
  timestamp?: number;
  /** The 16-byte ID of the update. If set, the update is resent until the scheduler acknowledges it. */
  uuid?: string;
  healthy?: boolean;
  check_status?: Record<string, unknown>;
  labels?: Labels;
  container_status?: {
    container_id?: Value;
    network_infos?: { ip_addresses?: { protocol?: string; ip_address?: string }[] }[];
    executor_pid?: number;
  };
  unreachable_time?: { nanoseconds: number };
}

export interface Filters {
  /** How many seconds the master waits before it offers the declined resources again. Defaults to 5. */
  refuse_seconds?: number;
}

export interface Operation {
  type:
    | 'LAUNCH'
    | 'LAUNCH_GROUP'
    | 'RESERVE'
    | 'UNRESERVE'
    | 'CREATE'
    | 'DESTROY'
    | 'GROW_VOLUME'
    | 'SHRINK_VOLUME'
    | 'CREATE_DISK'
    | 'DESTROY_DISK'
    | 'UNKNOWN';
  id?: Value;
  launch?: { task_infos?: TaskInfo[] };
  launch_group?: { executor: ExecutorInfo; task_group: { tasks?: TaskInfo[] } };
  reserve?: { resources?: Resource[] };
  unreserve?: { resources?: Resource[] };
  create?: { volumes?: Resource[] };
  destroy?: { volumes?: Resource[] };
}

/**
 * The status of an operation on offered resources, such as RESERVE. It is reported for operations that have
 * an ID. The scheduler needs to acknowledge the status only if `uuid` is set.
 */
export interface OperationStatus {
  operation_id: Value;
  state: 'OPERATION_FINISHED' | 'OPERATION_FAILED' | 'OPERATION_ERROR' | 'OPERATION_UNKNOWN';
  message?: string;
  converted_resources?: Resource[];
  uuid?: Value;
  agent_id?: Value;
}

export interface TaskReference {
  task_id: Value;
  agent_id?: Value;
}

/** A call from a scheduler to the master. */
export interface SchedulerCall {
  framework_id?: Value;
  type?: string;
  subscribe?: { framework_info: FrameworkInfo; suppressed_roles?: string[] };
  accept?: { offer_ids?: Value[]; operations?: Operation[]; filters?: Filters };
  decline?: { offer_ids?: Value[]; filters?: Filters };
  accept_inverse_offers?: { inverse_offer_ids?: Value[]; filters?: Filters };
  decline_inverse_offers?: { inverse_offer_ids?: Value[]; filters?: Filters };
  revive?: { roles?: string[] };
  suppress?: { roles?: string[] };
  kill?: TaskReference & { kill_policy?: TaskInfo['kill_policy'] };
  shutdown?: { executor_id: Value; agent_id: Value };
  acknowledge?: { agent_id: Value; task_id: Value; uuid: string };
  acknowledge_operation_status?: { agent_id?: Value; operation_id: Value; uuid: string };
  reconcile_operations?: { operations?: { operation_id: Value; agent_id?: Value }[] };
  reconcile?: { tasks?: TaskReference[] };
  message?: { agent_id: Value; executor_id: Value; data: string };
  request?: { requests?: { agent_id?: Value; resources?: Resource[] }[] };
  update_framework?: { framework_info: FrameworkInfo; suppressed_roles?: string[] };
}

/** An event from the master to a scheduler. */
export type SchedulerEvent =
  | {
      type: 'SUBSCRIBED';
      subscribed: { framework_id: Value; heartbeat_interval_seconds?: number; master_info?: MasterInfo };
    }
  | { type: 'OFFERS'; offers: { offers: Offer[] } }
  | { type: 'INVERSE_OFFERS'; inverse_offers: { inverse_offers: InverseOffer[] } }
  | { type: 'RESCIND'; rescind: { offer_id: Value } }
  | { type: 'RESCIND_INVERSE_OFFER'; rescind_inverse_offer: { inverse_offer_id: Value } }
  | { type: 'UPDATE'; update: { status: TaskStatus } }
  | { type: 'UPDATE_OPERATION_STATUS'; update_operation_status: { status: OperationStatus } }
  | { type: 'MESSAGE'; message: { agent_id: Value; executor_id: Value; data: string } }
  | { type: 'FAILURE'; failure: { agent_id?: Value; executor_id?: Value; status?: number } }
  | { type: 'ERROR'; error: { message: string } }
  | { type: 'HEARTBEAT' };

export interface MasterInfo {
  id: string;
  ip: number;
  port: number;
  hostname?: string;
  version?: string;
  address?: { hostname?: string; ip?: string; port: number };
}

/** A call from an executor to the agent. */
export interface ExecutorCall {
  executor_id: Value;
  framework_id: Value;
  type?: 'SUBSCRIBE' | 'UPDATE' | 'MESSAGE' | 'HEARTBEAT';
  subscribe?: { unacknowledged_tasks?: TaskInfo[]; unacknowledged_updates?: { status: TaskStatus }[] };
  update?: { status: TaskStatus };
  message?: { data: string };
}

/** An event from the agent to an executor. */
export type ExecutorEvent =
  | {
      type: 'SUBSCRIBED';
      subscribed: {
        executor_info: ExecutorInfo;
        framework_info: FrameworkInfo;
        agent_info: { id?: Value; hostname: string; port?: number; resources?: Resource[] };
        container_id?: Value;
      };
    }
  | { type: 'LAUNCH'; launch: { task: TaskInfo } }
  | { type: 'LAUNCH_GROUP'; launch_group: { task_group: { tasks: TaskInfo[] } } }
  | { type: 'KILL'; kill: { task_id: Value; kill_policy?: TaskInfo['kill_policy'] } }
  | { type: 'ACKNOWLEDGED'; acknowledged: { task_id: Value; uuid: string } }
  | { type: 'MESSAGE'; message: { data: string } }
  | { type: 'SHUTDOWN' }
  | { type: 'ERROR'; error: { message: string } }
  | { type: 'HEARTBEAT' };
