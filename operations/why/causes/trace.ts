/**
 * Follows the chain from an object to its root cause, such as Ingress, Service, job, task, claim. The rule for
 * each kind names a cause, the next object, or both, and the last cause wins. Pure functions.
 */

import { cordonOwnerOf } from '../../../api/kinds/nodes/cordon-owner.ts';
import {
  Application,
  Framework,
  Gateway,
  Ingress,
  Job,
  Node,
  NodeMaintenance,
  PersistentVolumeClaim,
  Service,
  Task,
  Workflow,
} from '../../../api/kinds/resources.ts';
import { jobOwnerKinds, resourcesWith, scheduleKinds } from '../../../api/kinds/resources-by-trait.ts';
import { isRoute } from '../../../api/kinds/traits.ts';
import { isProblem } from '../../../api/meta/health.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { walkOwnership } from '../../../api/meta/owner-walk.ts';
import { examineAsClient } from '../dependencies/dependencies.ts';
import { idOf, referenceTo } from '../diagnosis.ts';
import { type Kind, type ObjectGraph, typeOf } from '../object-graph.ts';
import { examineApplication } from './applications.ts';
import type { Cause, Finding } from './finding.ts';
import { Remedies } from './remedies.ts';
import { examineGateway, examineIngress, examineRoute } from './routes.ts';
import { examineService } from './services.ts';
import { examineClaim } from './storage.ts';
import { examineTask } from './tasks.ts';
import {
  examineFramework,
  examineJob,
  examineSchedule,
  examineWorkflow,
  examineWorkload,
} from './workloads.ts';

type Rule = (object: never, graph: ObjectGraph) => Finding;

const kindsByRule: [Rule, ...Kind[]][] = [
  [examineApplication, Application],
  [examineIngress, Ingress],
  [examineRoute, ...resourcesWith(isRoute)],
  [examineGateway, Gateway],
  [examineService, Service],
  [examineSchedule, ...scheduleKinds],
  [examineWorkflow, Workflow],
  [examineWorkload, ...jobOwnerKinds],
  [examineFramework, Framework],
  [examineJob, Job],
  [(task: Task, graph) => examineAsClient(task, graph) ?? examineTask(task, graph), Task],
  [examineClaim, PersistentVolumeClaim],
  [examineNode, Node],
];
const rules = new Map(
  kindsByRule.flatMap(([rule, ...kinds]) => kinds.map((kind) => [typeOf(kind), rule] as const)),
);

/** Cuts off a very long chain of job dependencies, which would otherwise be followed to its end for every job on it. */
const maxChainLength = 32;

export interface Trace {
  /** Ends with the object that has the cause, if there is a cause. */
  chain: KubeObject[];
  cause: Cause | undefined;
  /** How the first object depends on the cause, where the chain does not show that. */
  context: string | undefined;
  /** The task whose failing program shows the cause. */
  program?: Task | undefined;
  /** All failing programs on the way to the cause. */
  clients: Task[];
  /** Whether a step of the chain is only suspected. */
  isSuspected?: boolean;
}

/** Returns a function that traces objects of the graph. It examines each object only once. */
export function tracerOf(graph: ObjectGraph): (start: KubeObject) => Trace {
  const known = new Map<KubeObject, Finding>();
  return (start) => {
    const chain: KubeObject[] = [];
    const findings: Finding[] = [];
    const next = (object: KubeObject) => (chain.length < maxChainLength ? [known.get(object)?.next] : []);
    for (const object of walkOwnership(start, next, ({ metadata }) => metadata.uid)) {
      const finding: Finding = known.get(object) ?? examine(object, graph);
      known.set(object, finding);
      chain.push(object);
      findings.push(finding);
    }
    const last = findings.findLastIndex(({ cause }) => cause);
    if (last < 0) return { chain, cause: undefined, context: undefined, clients: [] };
    const context = findings
      .slice(0, last)
      .flatMap((finding) => finding.context ?? [])
      .reduce<string | undefined>(joinClauses, undefined);
    const { cause, program } = findings[last]!;
    const followed = findings.slice(0, last + 1);
    return {
      chain: chain.slice(0, last + 1),
      cause,
      context,
      program,
      clients: followed.flatMap((each) => each.program ?? []),
      isSuspected: followed.some((each) => each.isSuspected),
    };
  };
}

/** Appends a clause. If its subject is the object that `text` ends with, uses `which` instead of repeating the name. */
function joinClauses(text: string | undefined, clause: string): string {
  if (text === undefined) return clause;
  const subject = clause.split(' ', 2).join(' ');
  return text.endsWith(` ${subject}`)
    ? `${text}, which${clause.slice(subject.length)}`
    : `${text}; ${clause}`;
}

function examine(object: KubeObject, graph: ObjectGraph): Finding {
  const finding = (rules.get(typeOf(object)) ?? examineOwner)(object as never, graph);
  const cause = finding.cause ?? reportedCause(object, graph);
  if (!cause || cause.fix || cause.inspect) return { ...finding, cause };
  return {
    ...finding,
    cause: { ...cause, inspect: new Remedies(object, graph).describe() },
  };
}

/** Returns what the object itself reports, so that every unhealthy object has a cause. */
function reportedCause(object: KubeObject, graph: ObjectGraph): Cause | undefined {
  const { deletionTimestamp, finalizers = [] } = object.metadata;
  const [name, health] = [referenceTo(idOf(object)), graph.health(object)];
  if (health && isProblem(health))
    return { reason: health.reason, message: `${name}: ${health.message || health.reason}` };
  if (deletionTimestamp === undefined || finalizers.length === 0) return undefined;
  return {
    reason: 'Terminating',
    message: `the deletion of ${name} waits for its finalizers: ${finalizers.join(', ')}`,
  };
}

/** The rule for all other kinds, including custom ones, which often fail because a workload of theirs does. */
function examineOwner(owner: KubeObject, graph: ObjectGraph): Finding {
  if (owner.metadata.namespace === undefined || !isProblem(graph.health(owner))) return {};
  const owned = [...jobOwnerKinds, Job, Task].flatMap((kind: Kind) => graph.ownedBy(kind, owner));
  return { next: owned.find((each) => isProblem(graph.health(each))) };
}

function examineNode(node: Node, graph: ObjectGraph): Finding {
  const { name } = node.metadata;
  const { state, reason = '', message } = graph.health(node) ?? {};
  const remedies = new Remedies(node, graph);
  if (state === 'Unavailable') {
    const inspect = remedies.run(
      'Check that the machine and its agent run, and see what happened before',
      'timeline',
    );
    return { cause: { reason, message: `node ${name} is not ready: ${message || reason}`, inspect } };
  }
  if (reason !== 'Cordoned') return {};
  const owner = cordonOwnerOf(node);
  if (owner !== undefined) {
    const inspect = remedies.inNamespace('Show why', 'why', owner);
    const [type, ownerName] = owner.split('/');
    const maintenance =
      type === NodeMaintenance.singular ? graph.get(NodeMaintenance, node, ownerName) : undefined;
    const next = maintenance && graph.health(maintenance)?.state === 'Failed' ? maintenance : undefined;
    return { cause: { reason, message: `node ${name} was cordoned by ${owner}`, inspect }, next };
  }
  const fix = remedies.inNamespace('Let the node accept tasks again', 'uncordon', name);
  return { cause: { reason, message: `node ${name} is cordoned`, fix } };
}
