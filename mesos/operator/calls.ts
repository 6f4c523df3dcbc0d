/** The non-streaming calls of the Mesos v1 operator API. */
import { ApiError } from '../../api/meta/api-error.ts';
import { MesosHttpError } from '../http/response.ts';
import type { MachineId } from '../maintenance.ts';
import { cordon, drain, teardown } from './changes.ts';
import { stateOf } from './cluster-state.ts';
import { listFiles, readFile } from './files.ts';
import {
  maintenanceStatus,
  type Schedule,
  scheduleOf,
  startMaintenance,
  stopMaintenance,
  updateSchedule,
} from './maintenance-calls.ts';
import { flagsOf, masterInfo, versionInfo } from './master-info.ts';
import type { MasterView } from './master-view.ts';
import { metricsOf } from './metrics.ts';
import { changeResources, type ResourcesCall } from './resources.ts';
import {
  agentsMessage,
  executorsMessage,
  frameworksMessage,
  quotaMessage,
  rolesMessage,
  stateMessage,
  tasksMessage,
} from './v1-state.ts';

export interface OperatorCall {
  type?: string;
  teardown?: { framework_id?: { value?: string } };
  drain_agent?: { agent_id?: { value?: string }; mark_gone?: boolean };
  deactivate_agent?: { agent_id?: { value?: string } };
  reactivate_agent?: { agent_id?: { value?: string } };
  list_files?: { path?: string };
  reserve_resources?: ResourcesCall;
  unreserve_resources?: ResourcesCall;
  create_volumes?: ResourcesCall;
  destroy_volumes?: ResourcesCall;
  update_maintenance_schedule?: { schedule: Schedule };
  start_maintenance?: { machines?: MachineId[] };
  stop_maintenance?: { machines?: MachineId[] };
  read_file?: { path?: string; offset?: number; length?: number };
}

type CallHandler = (
  master: MasterView,
  call: OperatorCall,
) => object | undefined | Promise<object | undefined>;

/**
 * The handler for each type of operator call. A Mesos response has one field that is named after the call,
 * and the handler returns that field's value. It returns undefined if the response has no body.
 */
const answers: Readonly<Record<string, CallHandler | undefined>> = {
  GET_HEALTH: () => ({ healthy: true }),
  GET_VERSION: (master) => ({ version_info: versionInfo(master) }),
  GET_FLAGS: (master) => ({ flags: pairs(flagsOf(master)) }),
  GET_METRICS: (master) => ({ metrics: pairs(metricsOf(stateOf(master), master.facts.uptimeSeconds)) }),
  GET_LOGGING_LEVEL: () => ({ level: 0 }),
  GET_MASTER: (master) => {
    const seconds = master.facts.startedMs / 1000;
    return { master_info: masterInfo(master), start_time: seconds, elected_time: seconds };
  },
  GET_STATE: (master) => stateMessage(stateOf(master)),
  GET_AGENTS: (master) => agentsMessage(stateOf(master)),
  GET_FRAMEWORKS: (master) => frameworksMessage(stateOf(master)),
  GET_EXECUTORS: (master) => executorsMessage(stateOf(master)),
  GET_TASKS: (master) => tasksMessage(stateOf(master)),
  GET_ROLES: (master) => rolesMessage(stateOf(master)),
  GET_QUOTA: (master) => quotaMessage(stateOf(master)),
  GET_WEIGHTS: (master) => ({
    weight_infos: stateOf(master).roles.flatMap(({ name, queue }) =>
      queue ? [{ role: name, weight: queue.spec.weight }] : [],
    ),
  }),
  LIST_FILES: (master, { list_files }) => listFiles(master, list_files?.path ?? ''),
  READ_FILE: (master, { read_file }) => readFile(master, read_file ?? {}),
  RESERVE_RESOURCES: (master, { reserve_resources: call }) => changeResources(master, 'RESERVE', call),
  UNRESERVE_RESOURCES: (master, { unreserve_resources: call }) => changeResources(master, 'UNRESERVE', call),
  CREATE_VOLUMES: (master, { create_volumes: call }) => changeResources(master, 'CREATE', call),
  DESTROY_VOLUMES: (master, { destroy_volumes: call }) => changeResources(master, 'DESTROY', call),
  GET_MAINTENANCE_SCHEDULE: scheduleOf,
  GET_MAINTENANCE_STATUS: maintenanceStatus,
  UPDATE_MAINTENANCE_SCHEDULE: (master, { update_maintenance_schedule: call }) =>
    updateSchedule(master, call?.schedule),
  START_MAINTENANCE: (master, { start_maintenance: call }) => startMaintenance(master, call?.machines),
  STOP_MAINTENANCE: (master, { stop_maintenance: call }) => stopMaintenance(master, call?.machines),
  TEARDOWN: (master, { teardown: call }) => teardown(master, call?.framework_id?.value ?? ''),
  DRAIN_AGENT: (master, { drain_agent: call }) => drain(master, call?.agent_id?.value ?? ''),
  DEACTIVATE_AGENT: (master, { deactivate_agent: call }) => cordon(master, call?.agent_id?.value ?? '', true),
  REACTIVATE_AGENT: (master, { reactivate_agent: call }) =>
    cordon(master, call?.agent_id?.value ?? '', false),
};

/**
 * Returns whether this type of call is open to all principals, not only to operators. The handler of such a
 * call hides frameworks that belong to other principals.
 */
function isForAllPrincipals(type: string): boolean {
  // GET_MAINTENANCE_STATUS is restricted to operator principals, because it exposes every framework's
  // responses to inverse offers.
  if (type === 'GET_MAINTENANCE_STATUS') return false;
  return type.startsWith('GET_') || ['LIST_FILES', 'READ_FILE', 'TEARDOWN'].includes(type);
}

/**
 * Handles an operator call. Returns the response, or undefined if the call succeeded and has no response
 * body.
 */
export async function handleOperatorCall(
  master: MasterView,
  call: OperatorCall,
): Promise<object | undefined> {
  const { type = '' } = call;
  const answer = Object.hasOwn(answers, type) ? answers[type] : undefined;
  if (!answer) throw new MesosHttpError(501, `${type || 'a call without a type'} is not implemented`);
  if (!master.isOperator && !isForAllPrincipals(type))
    throw new MesosHttpError(
      403,
      `only Mesos operator principals may call ${type}; add your principal to the Mesos master's --operators flag`,
    );
  try {
    const part = await answer(master, call);
    return part && { type, [type.toLowerCase()]: part };
  } catch (error) {
    if (error instanceof ApiError) throw httpErrorOf(error);
    throw error;
  }
}

export function httpErrorOf({ reason, message }: ApiError): MesosHttpError {
  const statuses: Record<string, number> = { NotFound: 404, Forbidden: 403, Conflict: 409, BadRequest: 400 };
  return new MesosHttpError(statuses[reason] ?? 503, message);
}

function pairs(values: Record<string, unknown>): { name: string; value: unknown }[] {
  return Object.entries(values).map(([name, value]) => ({ name, value }));
}
