/** The kinds that an editor may write, the lists and maps in their schemas, and a first draft of each. */
import type { AnyKind } from '../../api/kinds/define-kind.ts';
import { apiVersionOf, kindsWith } from '../../api/kinds/names.ts';
import { builtinKinds } from '../../api/kinds/registry.ts';
import { smallestObjects } from '../api/differential/examples.ts';
import type { Json } from '../conformance/resource.ts';
import { draftOf, isCollection, type Path } from './drafts.ts';

export const titleOf = (kind: AnyKind): string => `${apiVersionOf(kind)} ${kind.kind}`;

export interface Collection {
  path: Path;
  maxItems: number;
  /** Equal for a field that several kinds share, such as those of a Pod template. */
  id: string;
  /** Whether the items have names, to which other lists may refer. */
  isNamed: boolean;
}

export function collectionsIn(schema: Json, path: Path = []): Collection[] {
  const children = Object.entries(schema.items ? { 0: schema.items } : (schema.properties ?? {}));
  const inner = children.flatMap(([name, child]) => collectionsIn(child, [...path, name]));
  if (!isCollection(schema)) return inner;
  const id = `${path.at(-1)} ${schema.description}`;
  const isNamed = Boolean(schema.items?.properties?.name);
  return [{ path, id, isNamed, maxItems: schema.maxItems ?? Number.POSITIVE_INFINITY }, ...inner];
}

const editable = kindsWith(({ roles }) => roles.write === 'edit');

export const editorKinds: AnyKind[] = builtinKinds.filter(
  ({ namespaced, group, kind }) =>
    namespaced && editable.some((one) => one.group === group && one.kind === kind),
);

const shallowest = new Map<string, { kind: AnyKind; path: Path }>();
for (const kind of editorKinds)
  for (const { id, path } of collectionsIn(kind.schema))
    if (path[0] !== 'status' && path.length < (shallowest.get(id)?.path.length ?? Number.POSITIVE_INFINITY))
      shallowest.set(id, { kind, path });

/** A field that several kinds share is tried once, where it is least deeply nested. */
export function isTriedIn(kind: AnyKind, { id, path }: Collection): boolean {
  const chosen = shallowest.get(id);
  // Each kind has its own rules for its selector.
  return (
    Boolean(process.env['GANTRY_GROWTH_ALL_FIELDS']) ||
    path[0] === 'status' ||
    path[1] === 'selector' ||
    (chosen?.kind === kind && `${chosen.path}` === `${path}`)
  );
}

/** Decoding that uses no schema is the same for all kinds, so it is tried with one that has every encoding. */
export const standsForAllKinds = ({ kind }: AnyKind): boolean => kind === 'Pod';

const labels = { app: 'web' };
const podSpec = { containers: [{ name: 'n#', image: 'app:1' }] };
const template = { metadata: { labels }, spec: podSpec };
const steps = [{ name: 'n#', job: { template } }];
const route = { parentRefs: [{ name: 'n#' }], rules: [{ backendRefs: [{ name: 'n#', port: 80 }] }] };
const kubernetesObjects = smallestObjects({ namespace: '', signingRequest: '' });

/** Specs for the kinds whose required fields alone are invalid, or give the controllers nothing to do. */
const specs: Record<string, Json> = {
  'gantry.dev/v1 Job': { template },
  'gantry.dev/v1 CronJob': { schedule: '@daily', jobTemplate: { spec: { template } } },
  Task: podSpec,
  Workflow: { steps, parameters: [{ name: 'n#', default: 'text' }] },
  WorkflowTemplate: { steps },
  CronWorkflow: { schedule: '@daily', workflowSpec: { steps } },
  Backfill: { cronWorkflowName: 'n#', from: '2029-01-01T00:00:00Z', to: '2029-01-02T00:00:00Z' },
  Application: { source: { url: 'https://git.invalid/app' } },
  FleetDeployment: { clusters: [{ name: 'n#' }], selector: { matchLabels: labels }, template },
  Reservation: { resources: { cpu: '1' } },
  Probe: { http: { url: 'https://web.invalid' } },
  Service: { selector: labels, ports: [{ name: 'n#', port: '+' }] },
  Gateway: { gatewayClassName: 'gantry', listeners: [{ name: 'n#', port: '+', protocol: 'HTTP' }] },
  HTTPRoute: route,
  GRPCRoute: route,
  TLSRoute: route,
  TCPRoute: route,
};

export function firstDraftOf(kind: AnyKind): Json {
  const spec = specs[titleOf(kind)] ?? specs[kind.kind];
  const fields = spec ? { spec } : (kubernetesObjects[kind.kind]?.[0] ?? draftOf(kind.schema));
  const object = { ...fields, apiVersion: apiVersionOf(kind), kind: kind.kind, metadata: { labels } };
  return JSON.parse(JSON.stringify(object).replaceAll('"main"', '"n#"'));
}
