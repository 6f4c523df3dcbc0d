/**
 * The legacy Mesos endpoints that predate the v1 API, such as `/state`. Most dashboards and service discovery
 * tools use them.
 */
import { mesosJson } from '../../client/mesos/json.ts';
import { MesosHttpError, type MesosRequest, type MesosResponse } from '../http/response.ts';
import { stateOf } from './cluster-state.ts';
import {
  agentJson,
  frameworkJson,
  frameworkSummary,
  resourcesJson,
  rolesJson,
  taskCounts,
  taskJson,
} from './legacy-state.ts';
import { flagsOf, masterInfo, versionInfo } from './master-info.ts';
import type { MasterView } from './master-view.ts';
import { metricsOf } from './metrics.ts';
import { quotaMessage } from './v1-state.ts';

type Json = Record<string, unknown>;
type Endpoint = (master: MasterView, query: URLSearchParams) => Json;

/** The default number of tasks that `/tasks` returns. */
const taskLimit = 100;

const endpoints: Readonly<Record<string, Endpoint>> = {
  '/state': wholeState,
  '/state-summary': summary,
  '/slaves': (master, query) => ({
    slaves: stateOf(master)
      .agents.filter(({ node }) => matchesQuery(query, 'slave_id', node.metadata.name))
      .map(agentJson),
    recovered_slaves: [],
  }),
  '/frameworks': (master, query) => ({
    frameworks: stateOf(master)
      .frameworks.filter(({ framework }) => matchesQuery(query, 'framework_id', framework.metadata.uid ?? ''))
      .map(frameworkJson),
    completed_frameworks: [],
    unregistered_frameworks: [],
  }),
  '/tasks': tasks,
  '/roles': (master) => ({ roles: rolesJson(stateOf(master)) }),
  '/quota': (master) => quotaMessage(stateOf(master))['status'] as Json,
  '/flags': (master) => ({ flags: flagsOf(master) }),
  '/version': (master) => ({ ...versionInfo(master) }),
  '/metrics/snapshot': (master) => metricsOf(stateOf(master), master.facts.uptimeSeconds),
};

/** The legacy endpoint paths, each also with the `.json` suffix that older tools use. */
export const legacyPaths: readonly string[] = Object.keys(endpoints).flatMap((path) => [
  path,
  `${path}.json`,
]);

export function handleLegacyRequest(request: MesosRequest, master: MasterView): MesosResponse {
  if (request.method !== 'GET' && request.method !== 'HEAD')
    throw new MesosHttpError(405, `Expecting one of { 'GET' }, but received '${request.method}'`, {
      allow: 'GET',
    });
  const path = request.path.replace(/\.json$/, '');
  const answer = endpoints[path]!(master, request.query ?? new URLSearchParams());
  return { status: 200, headers: { 'content-type': 'application/json' }, body: mesosJson(answer) };
}

function wholeState(master: MasterView): Json {
  const { agents, frameworks } = stateOf(master);
  const { startedMs, info } = master.facts;
  const active = agents.filter(({ isActive }) => isActive).length;
  const pid = `master@${info.hostname}:${info.port}`;
  return {
    ...versionInfo(master),
    id: master.id,
    pid,
    hostname: info.hostname,
    cluster: 'gantry',
    start_time: startedMs / 1000,
    elected_time: startedMs / 1000,
    leader: pid,
    leader_info: { ...masterInfo(master), pid },
    activated_slaves: active,
    deactivated_slaves: agents.length - active,
    unreachable_slaves: 0,
    flags: flagsOf(master),
    slaves: agents.map(agentJson),
    recovered_slaves: [],
    frameworks: frameworks.map(frameworkJson),
    completed_frameworks: [],
    orphan_tasks: [],
    unregistered_frameworks: [],
  };
}

/** Builds the `/state-summary` response, which has task counts instead of task lists. */
function summary(master: MasterView): Json {
  const { agents, frameworks, tasks: all } = stateOf(master);
  const { info } = master.facts;
  return {
    hostname: info.hostname,
    cluster: 'gantry',
    slaves: agents.map((agent) => {
      const own = all.filter((task) => task.agent === agent.node.metadata.name);
      const framework_ids = [...new Set(own.map(({ framework }) => framework))];
      return { ...agentJson(agent), ...taskCounts(own), framework_ids };
    }),
    frameworks: frameworks.map((state) => ({
      ...frameworkSummary(state),
      ...taskCounts(state.tasks),
      resources: resourcesJson(state.used),
      slave_ids: [...new Set(state.tasks.map(({ agent }) => agent))],
    })),
  };
}

function tasks(master: MasterView, query: URLSearchParams): Json {
  const number = (name: string, usual: number): number => {
    const value = Number(query.get(name) ?? usual);
    if (Number.isInteger(value) && value >= 0) return value;
    throw new MesosHttpError(400, `Failed to parse query parameter '${name}'`);
  };
  const [offset, limit] = [number('offset', 0), number('limit', taskLimit)];
  const asked = stateOf(master)
    .tasks.filter(({ framework }) => matchesQuery(query, 'framework_id', framework))
    .filter(({ member }) => matchesQuery(query, 'task_id', member.id))
    .sort((left, right) => (right.status.timestamp ?? 0) - (left.status.timestamp ?? 0));
  if (query.get('order') === 'asc') asked.reverse();
  return { tasks: asked.slice(offset, offset + limit).map(taskJson) };
}

function matchesQuery(query: URLSearchParams, name: string, value: string): boolean {
  return (query.get(name) ?? value) === value;
}
