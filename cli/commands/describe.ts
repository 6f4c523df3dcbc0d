/** `gantry describe`: prints the details of objects, followed by their events. */

import { isKind } from '../../api/kinds/health/related.ts';
import { frameworkLabel, jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import {
  Application,
  type CronJob,
  type CronWorkflow,
  EndpointSlice,
  Event,
  type Framework,
  type Job,
  type Node,
  type NodePool,
  Offer,
  type PersistentVolumeClaim,
  type Probe,
  type Queue,
  type Service,
  Task,
  type Workflow,
  type WorkflowTemplate,
} from '../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../api/kinds/services/service-labels.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { LocalUrls } from '../../cluster/local/host-ports/local-urls.ts';
import { printable } from '../../lib/terminal/output.ts';
import { healthReader } from '../../operations/objects/health-reader.ts';
import { fetchObjects } from '../../operations/objects/object-source.ts';
import { parseTargets, type Target } from '../../operations/objects/target.ts';
import type { CommandFunction } from '../command.ts';
import { describeClaim } from '../describe/claim.ts';
import { eventEntries } from '../describe/conditions.ts';
import { describeCronJob } from '../describe/cron-job.ts';
import { describeFramework } from '../describe/framework.ts';
import { describeAny } from '../describe/generic.ts';
import { withHealth } from '../describe/health.ts';
import { describeJob } from '../describe/job.ts';
import { describeNode } from '../describe/node.ts';
import { describeNodePool } from '../describe/node-pool.ts';
import { type Entry, formatOutline } from '../describe/outline.ts';
import { describeProbe } from '../describe/probe.ts';
import { describeQueue } from '../describe/queue.ts';
import { describeService } from '../describe/service.ts';
import { describeTask } from '../describe/task.ts';
import { describeCronWorkflow, describeWorkflow, describeWorkflowTemplate } from '../describe/workflow.ts';
import { exitCodes, reportFailure } from '../output/failure.ts';
import { allLocalUrls, applicationUrls } from '../output/local-urls.ts';
import type { Session } from '../session.ts';

export interface DescribeOptions {
  selector?: string;
  allNamespaces?: boolean;
  showEvents: boolean;
}

export const describe: CommandFunction<DescribeOptions> = async (context, args, options) => {
  const { io, clock } = context;
  const session = await context.session();
  const local = await allLocalUrls(context);
  const targets = await parseTargets(args, session.discovery);
  let code: number = exitCodes.ok;
  let shown = 0;
  const readHealth = healthReader(session.client, clock.now());
  for (const target of targets) {
    for (const query of queriesOf(target, session, options)) {
      try {
        for (const { object } of await fetchObjects(session, query)) {
          const entries = await describeObject(session, object, {
            nowMs: clock.now(),
            events: options.showEvents,
            local,
          });
          const text = formatOutline(withHealth(entries, await readHealth(object), clock.now()));
          io.out(printable(`${shown++ > 0 ? '\n\n' : ''}${text}`, io));
        }
      } catch (error) {
        code = reportFailure(error, io);
      }
    }
  }
  if (shown === 0 && code === exitCodes.ok) io.err('No resources found.\n');
  return code;
};

function queriesOf({ resource, names }: Target, session: Session, options: DescribeOptions) {
  const query = {
    resource,
    ...(options.allNamespaces || !resource.namespaced ? {} : { namespace: session.namespace }),
    ...(options.selector === undefined ? {} : { labelSelector: options.selector }),
  };
  return names.length === 0 ? [query] : names.map((name) => ({ ...query, name }));
}

/** Fetches the object's related objects and events, and passes them to the describer for its kind. */
async function describeObject(
  session: Session,
  object: AnyObject,
  { nowMs, events, local }: { nowMs: number; events: boolean; local: readonly LocalUrls[] },
): Promise<Entry[]> {
  const [entries, happened] = await Promise.all([
    bodyOf(session, object, nowMs),
    events ? eventsOf(session, object) : undefined,
  ]);
  return [...entries, ...urlEntries(object, local), ...(happened ? eventEntries(happened, nowMs) : [])];
}

function urlEntries(object: AnyObject, local: readonly LocalUrls[]): Entry[] {
  if (local.length === 0) return [];
  const { namespace, name } = object.metadata;
  const urls = isKind(object, Application)
    ? applicationUrls(object, local).filter((url) => local.some((entry) => entry.urls.includes(url)))
    : local.find(
        (entry) => entry.kind === object.kind && entry.namespace === namespace && entry.name === name,
      )?.urls;
  return urls?.length ? [{ key: 'Local URLs', value: urls }] : [];
}

async function bodyOf({ client }: Session, object: AnyObject, nowMs: number): Promise<Entry[]> {
  const { apiVersion, kind, metadata } = object;
  const { namespace, name } = metadata;
  switch (`${apiVersion}/${kind}`) {
    case 'gantry.dev/v1/Task':
      return describeTask(object as Task, nowMs);
    case 'gantry.dev/v1/Job': {
      const labelSelector = `${jobNameLabel}=${name}`;
      const { items } = await client.list(Task, { labelSelector, namespace });
      return describeJob(object as Job, items, nowMs);
    }
    case 'gantry.dev/v1/CronJob':
      return describeCronJob(object as CronJob, nowMs);
    case 'gantry.dev/v1/Workflow':
      return describeWorkflow(object as Workflow, nowMs);
    case 'gantry.dev/v1/WorkflowTemplate':
      return describeWorkflowTemplate(object as WorkflowTemplate);
    case 'gantry.dev/v1/CronWorkflow':
      return describeCronWorkflow(object as CronWorkflow, nowMs);
    case 'gantry.dev/v1/Probe':
      return describeProbe(object as Probe, nowMs);
    case 'gantry.dev/v1/Queue':
      return describeQueue(object as Queue, nowMs);
    case 'gantry.dev/v1/NodePool':
      return describeNodePool(object as NodePool, nowMs);
    case 'gantry.dev/v1/Framework': {
      const place = namespace === undefined ? {} : { namespace };
      const [tasks, offers] = await Promise.all([
        client.list(Task, { ...place, labelSelector: `${frameworkLabel}=${name}` }),
        client.list(Offer, place),
      ]);
      const own = offers.items.filter(({ spec }) => spec.framework === name);
      return describeFramework(object as Framework, { tasks: tasks.items, offers: own, nowMs });
    }
    case 'v1/Service': {
      const { items } = await client.list(EndpointSlice, {
        labelSelector: `${serviceNameLabel}=${name}`,
        ...(namespace === undefined ? {} : { namespace }),
      });
      return describeService(object as Service, items, nowMs);
    }
    case 'v1/PersistentVolumeClaim':
      return describeClaim(object as PersistentVolumeClaim, nowMs);
    case 'v1/Node': {
      const { items } = await client.list(Task, { fieldSelector: `spec.nodeName=${name}` });
      return describeNode(object as Node, items, nowMs);
    }
    default:
      return describeAny(object, nowMs);
  }
}

/**
 * Returns the object's events, matched by kind, name and uid. Events of an earlier object with the same name
 * are excluded.
 */
async function eventsOf({ client }: Session, { kind, metadata }: AnyObject): Promise<Event[]> {
  const { name, uid, namespace } = metadata;
  const terms = [`involvedObject.kind=${kind}`, `involvedObject.name=${name}`];
  try {
    const { items } = await client.list(Event, { fieldSelector: terms.join(','), namespace });
    return items.filter(
      ({ involvedObject }) =>
        !involvedObject.uid || involvedObject.uid === uid || involvedObject.uid === name,
    );
  } catch (error) {
    if (hasReason(error, 'Forbidden', 'NotFound')) return [];
    throw error;
  }
}
