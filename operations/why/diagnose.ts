/**
 * Answers `gantry why` for one object (design 0084):
 *
 *   find the object → trace its cause (causes/) → read the evidence → add the kind's details → redact
 *
 * Invariant: every read uses the caller's own permissions. One that is refused becomes a warning.
 */
import { isKind } from '../../api/kinds/health/related.ts';
import { Job, Task } from '../../api/kinds/resources.ts';
import { isProblem } from '../../api/meta/health.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import { messageOf } from '../../lib/errors.ts';
import type { ObjectReference } from '../objects/task-name.ts';
import { templateRemedies, workloadOf } from './causes/remedies.ts';
import { failingContainer } from './causes/tasks.ts';
import { type Trace, tracerOf } from './causes/trace.ts';
import { type Details, type DetailsRequest, detailSubjects, readDetails } from './details.ts';
import { detailsJson } from './details-json.ts';
import { type ChainLink, type Diagnosis, type Evidence, idOf, type Remedy } from './diagnosis.ts';
import { readChange, readEvents, readLog } from './evidence.ts';
import { type FindScope, findObject } from './find-object.ts';
import { readMemberEvidence } from './member-evidence.ts';
import { ObjectGraph } from './object-graph.ts';
import { quarantineCause } from './quarantine-why.ts';
import { ObjectReader } from './read-objects.ts';
import { hiddenLogNote, safeLine, secretValuesOf, withoutProgramText } from './redaction.ts';
import { refineCause } from './refine-cause.ts';

export type { Diagnosis };

/** Suggested commands name the namespace unless `namespaceFlag` is empty. */
export type DiagnoseRequest = FindScope & Omit<DetailsRequest, 'onWarning'>;

interface Traced extends Trace {
  graph: ObjectGraph;
}

interface Collected {
  evidence: Evidence[];
  /** The values to redact. */
  secrets?: string[] | undefined;
  undo?: Remedy | undefined;
}

/** Throws ApiError NotFound or Forbidden if the object itself cannot be read. */
export async function diagnose(reference: ObjectReference, request: DiagnoseRequest): Promise<Diagnosis> {
  return (await diagnoseInDetail(reference, request)).diagnosis;
}

/** Also returns the details in typed form, for a caller that formats them. */
export async function diagnoseInDetail(
  reference: ObjectReference,
  request: DiagnoseRequest,
): Promise<{ diagnosis: Diagnosis; details: Details[] }> {
  const warnings: string[] = [];
  const { namespace, namespaceFlag = ` -n ${namespace}` } = request;
  const scope = {
    ...request,
    namespaceFlag,
    onWarning: (message: string): void => void warnings.push(message),
  };
  const object = await findObject(reference, scope);
  const traced = await traceObject(object, scope);
  const { graph, context } = traced;
  const subjects = detailSubjects(traced, graph);
  const quarantine = await quarantineCause(traced.chain, scope);
  const [{ evidence, secrets, undo }, details] = await Promise.all([
    collectEvidence({ ...traced, cause: quarantine ?? traced.cause }, scope),
    readDetails(subjects, scope),
  ]);
  const cause = quarantine ?? refineCause(traced, { evidence, details }, graph);
  const safe = (text: string): string => safeLine(text, secrets);
  const linkTo = (each: KubeObject): ChainLink => {
    const health = graph.health(each);
    return { object: idOf(each), health: health && { ...health, message: safe(health.message) } };
  };
  // Hide the Gantry Job behind a Kubernetes workload, because it only repeats the workload's health.
  const shown = traced.chain.filter(
    (each, at) => at === 0 || !isKind(each, Job) || workloadOf(each, graph) === each,
  );
  const diagnosis: Diagnosis = {
    ...linkTo(object),
    cause: cause && safe(context ? `${context}: ${cause.message}` : cause.message),
    causeReason: cause?.reason,
    chain: shown.map(linkTo),
    evidence: evidence.map(({ type, title, lines }) => ({
      type,
      title: safeLine(title),
      lines: lines.map(safe),
    })),
    remedies: [cause?.fix, undo, cause?.inspect].filter((remedy) => remedy !== undefined),
    details: detailsJson(details, safe),
    warnings,
  };
  return { diagnosis, details };
}

/** Reads only the kinds that the chain reaches, so that the question needs few requests and permissions. */
async function traceObject(
  object: KubeObject,
  { client, clock, namespace, namespaceFlag, onWarning }: DetailsRequest,
): Promise<Traced> {
  const reader = new ObjectReader(client, namespace);
  const defaultNamespace = namespaceFlag === '' ? namespace : undefined;
  for (;;) {
    const graph = new ObjectGraph(reader.objects, {
      nowMs: clock.now(),
      kinds: reader.kinds,
      defaultNamespace,
    });
    const trace = tracerOf(graph)(object);
    // Make the lookups that the caller will need later, so that `graph.wanted` includes their kinds too.
    detailSubjects(trace, graph);
    for (const each of trace.chain) graph.health(workloadOf(each, graph));
    if (await reader.read(graph.wanted)) continue;
    for (const warning of reader.warnings) onWarning(warning);
    return { ...trace, graph };
  }
}

async function collectEvidence({ chain, cause, graph }: Traced, scope: DetailsRequest): Promise<Collected> {
  const root = chain.at(-1)!;
  const optional = <T>(what: string, read: Promise<T>): Promise<T | undefined> =>
    read.catch((error: unknown) => void scope.onWarning(`cannot read ${what}: ${messageOf(error)}`));
  if (isKind(root, Job) && root.status.dispatch?.uid)
    return { evidence: (await optional('the pods', readMemberEvidence(root, scope))) ?? [] };
  if (!cause && graph.health(root)?.state !== 'Progressing') return { evidence: [] };
  const task = chain.findLast((each) => isKind(each, Task));
  const container = task && task.status.phase !== 'Unknown' ? failingContainer(task, graph) : undefined;
  const secrets = task && container ? await secretValuesOf(task, scope.client) : [];
  if (container?.log && !secrets) scope.onWarning(hiddenLogNote);
  const isOfTemplate = root === task || cause?.reason === 'FailedCreate';
  const [log, change, events] = await Promise.all([
    container?.log && secrets ? optional('the log', readLog(container, scope)) : undefined,
    cause &&
      optional(
        'the history',
        readChange(workloadOf(root, graph), isOfTemplate ? /^(spec\.template|settings)/ : /^spec/, scope),
      ),
    optional('the events', readEvents(root, cause?.message ?? '', scope)),
  ]);
  if (events && !secrets) events.lines = events.lines.map(withoutProgramText);
  const canUndo =
    change?.isLatest &&
    isOfTemplate &&
    isProblem(graph.health(workloadOf(root, graph))) &&
    cause?.reason !== 'NodeLost';
  return {
    evidence: [log, change?.evidence, events]
      .filter((each) => each !== undefined)
      .filter(({ lines }) => lines.length > 0),
    secrets,
    undo: canUndo ? templateRemedies(root, graph)?.run('Revert the change', 'undo') : undefined,
  };
}
