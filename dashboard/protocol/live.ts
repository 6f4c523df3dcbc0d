/**
 * The messages on the WebSocket that carries all live data of one browser tab. The page subscribes to queries.
 * The server sends the whole result of a query whenever it changes, so each message replaces the one before.
 */
import type { Health, HealthState } from '../../api/meta/health.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Problem } from './http.ts';
import type { ObjectAddress, ObjectReference } from './kinds.ts';

export const liveProtocol = 'gantry.live';
export const maxSubscriptions = 64;
export const maxPageSize = 200;
/** The server sends a message at least this often, so that a page notices a dead connection. */
export const heartbeatMs = 10_000;

export interface Selection {
  /** Unset for all namespaces. */
  namespace?: string | undefined;
  labelSelector?: string | undefined;
  fieldSelector?: string | undefined;
}

export function nameSelector(name: string): string {
  return `metadata.name=${name.replace(/[\\,=]/g, '\\$&')}`;
}

export interface ListQuery extends Selection {
  /** One type, or several that have the same columns. */
  types: readonly string[];
  /** Selects the objects whose controller has this UID. */
  owner?: string | undefined;
  /** Selects the tasks that mount this claim. */
  claim?: string | undefined;
  /** Selects the workflows of this template. */
  template?: string | undefined;
  /** Leaves out the Gantry Jobs that run the pods of Kubernetes workloads. */
  withoutBackingJobs?: boolean | undefined;
  /** Leaves out the jobs that deploy applications. */
  withoutDeployers?: boolean | undefined;
  /** Words that must all occur in a row or in its labels. */
  search?: string | undefined;
  state?: string | undefined;
  /** `Name`, `Namespace`, `Health`, `Age` or the name of a column. */
  sort?: string | undefined;
  descending?: boolean | undefined;
  offset?: number | undefined;
  limit?: number | undefined;
}

export type Cell =
  | string
  | number
  | { time: string }
  | { link: ObjectReference; text: string }
  | { health: Health }
  | { urls: string[]; total: number }
  | { resource: string; amount: number; of?: number };

export interface Row extends ObjectAddress {
  created?: string | undefined;
  health?: Health | undefined;
  cells: Cell[];
  /** For a task, a running container in which a shell can start. */
  shell?: string | undefined;
}

export interface ListPage {
  columns: string[];
  rows: Row[];
  offset: number;
  /** The number of rows on all pages. */
  total: number;
  /** The number of objects in each state, before the query's `state` is applied. */
  states: Partial<Record<HealthState, number>>;
  /** The requested types that the user may not read. */
  unreadable: string[];
  /** The namespaces that are left out, because their objects exceed the size limit. */
  omitted: string[];
}

export interface NodeSummary {
  name: string;
  zone?: string | undefined;
  rack?: string | undefined;
  state?: HealthState | undefined;
}

/** In millicores or bytes. */
export interface UsedPart {
  used: number;
  capacity: number;
  /** Unset for a sum over nodes. */
  node?: string;
}

export interface NodeUsage {
  nodes: number;
  /** The number of nodes whose usage is known. Only these count in the amounts. */
  reporting: number;
  cpu?: UsedPart | undefined;
  memory?: UsedPart | undefined;
  /** The fullest disk. A sum would hide it, and count a disk twice if nodes share a machine. */
  disk?: UsedPart | undefined;
}

export interface Views {
  list: { query: ListQuery; result: ListPage };
  /** `object` is unset while the object does not exist. */
  object: { query: ObjectAddress; result: { object?: AnyObject; health?: Health | undefined } };
  /** Whole objects, for small collections. `items` ends after 500 objects or 4 MiB. */
  objects: { query: Selection & { type: string }; result: { items: AnyObject[]; total: number } };
  /** The health of an application's objects by `memberKey`, for those whose health is known. */
  members: { query: { namespace: string; name: string }; result: Record<string, Health> };
  nodes: { query: Selection; result: NodeSummary[] };
  usage: { query: object; result: NodeUsage };
  problems: {
    query: Pick<Selection, 'namespace'>;
    /** `warnings` tells which custom kinds could not be checked. */
    result: { problems: Problem[]; total: number; warnings: string[] } & Pick<
      ListPage,
      'unreadable' | 'omitted'
    >;
  };
}

export type LiveQuery = { [View in keyof Views]: { view: View } & Views[View]['query'] }[keyof Views];

/** Starts a subscription, or without a query ends it. */
export interface ClientMessage {
  id: number;
  query?: LiveQuery;
}

export interface LiveError {
  reason: string;
  message: string;
  /** Whether the cluster could not answer. The last result may then still be shown, marked as outdated. */
  isTransient: boolean;
}

/** A message without an `id` is a heartbeat. After an error, the server retries the query. */
export interface ServerMessage {
  id?: number;
  result?: unknown;
  error?: LiveError;
}
