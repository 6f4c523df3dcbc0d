/** The inputs that every kind is tried with: long lists, many objects, a cycle of owners, and too many values. */
import type { AnyKind } from '../../api/kinds/define-kind.ts';
import { ConfigMap, Gateway } from '../../api/kinds/resources.ts';
import { poolRecord } from '../../api/kinds/services/load-balancer.ts';
import type { Json } from '../conformance/resource.ts';
import { delay } from '../simulation/kernel/kernel.ts';
import { type Lengths, valueAt, withField } from './drafts.ts';
import { type Cluster, Editor, type Reply } from './editor.ts';
import {
  type Collection,
  collectionsIn,
  editorKinds,
  firstDraftOf,
  isTriedIn,
  standsForAllKinds,
} from './kinds.ts';
import { type Finding, fastGrowth, scale } from './meter.ts';
import { readEverywhere } from './readers.ts';
import { objectOf, type Sample, smallestSample, tryOut, withCollection } from './valid-drafts.ts';

export interface Report {
  findings: Finding[];
  stored: Lengths;
  /** The lists and maps for which no valid items were found, so that only admission saw them. */
  refused: string[];
}

interface Trial {
  cluster: Cluster;
  /** Sends the dry runs that find valid drafts. */
  author: Editor;
  smallest: Sample;
  collections: Collection[];
  report: Report;
}

const sizes = { list: 300 * scale, objects: 30 * scale, gateways: 80, cycle: 20 * scale };
/** Slightly fewer than the pairs in a list of 300. */
const minSteps = 40_000;
const listsPerObject = 10;
const settleMs = 3000;

const ownCollections = ({ collections, smallest }: Trial): Collection[] =>
  collections.filter((collection) => isTriedIn(smallest.kind, collection));

function accepted({ status, body }: Reply): Json {
  if (status >= 300) throw new Error(`a generated object was refused: ${body.message.slice(0, 500)}`);
  return body;
}

function shortened(sample: Sample, share: number): Sample {
  const lengths = Object.entries(sample.lengths).map(([path, length]) => [path, Math.ceil(length * share)]);
  return { ...sample, lengths: Object.fromEntries(lengths) };
}

/** Measures the writes, the controllers' work, the reads and the deletion of the namespace. */
async function measure(
  { cluster, smallest: { kind }, report }: Trial,
  input: string,
  write: (editor: Editor, share: number) => Promise<void>,
): Promise<void> {
  const findings = await fastGrowth(input, minSteps, (share) =>
    Editor.with(cluster, async (editor) => {
      await write(editor, share);
      await delay(settleMs);
      await editor.callSubresources(kind, 'n0');
      await readEverywhere(editor, kind, 'n0');
    }),
  );
  report.findings.push(...findings);
}

/** Stores several long lists in one object, which also finds code that compares one list with another. */
async function storeLists(trial: Trial, base: Sample, lists: [string, number][]): Promise<void> {
  const sample = { ...base, lengths: { ...base.lengths, ...Object.fromEntries(lists) } };
  const paths = lists.map(([path]) => path);
  if (lists.length === 0) return;
  if ((await tryOut(trial.author, sample)).status < 300) {
    Object.assign(trial.report.stored, Object.fromEntries(lists));
    await measure(trial, `long ${paths.join(', ')}`, async (editor, share) => {
      const object = objectOf(shortened(sample, share));
      accepted(await editor.write(sample.kind, object));
      await editor.sendInEachEncoding(sample.kind, object);
    });
  } else if (lists.length > 1)
    for (const half of [lists.slice(0, lists.length >> 1), lists.slice(lists.length >> 1)])
      await storeLists(trial, base, half);
}

/** Measures the admission of one list, valid or not. Returns a length that is accepted, or 2. */
async function admitList({ author, report }: Trial, sample: Sample, field: string): Promise<number> {
  let longest = 2;
  const findings = await fastGrowth(`long ${field}`, minSteps, async (share) => {
    const tried = shortened(sample, share);
    if ((await tryOut(author, tried)).status < 300) longest = tried.lengths[field]!;
  });
  report.findings.push(...findings);
  return longest;
}

/** Adds the collections to `base`, a few at a time. Each is a little shorter than those in `base`. */
async function growLists(trial: Trial, base: Sample, collections: Collection[]): Promise<void> {
  const { author } = trial;
  const short = { ...base, lengths: Object.fromEntries(Object.keys(base.lengths).map((path) => [path, 3])) };
  const length = base === trial.smallest ? sizes.list : sizes.list - 10;
  const later: Collection[] = [];
  const lists: [string, number][] = [];
  let { draft } = base;
  for (const collection of collections) {
    const { path, maxItems } = collection;
    const hasRoom = lists.length < listsPerObject;
    const added = hasRoom ? await withCollection(author, { ...short, draft }, path) : undefined;
    const valid = lists.every(([other]) => valueAt(added?.draft, other.split('.'))) ? added : undefined;
    // Some fields exclude each other, so a list that is valid alone goes into another object.
    if (!valid && lists.length > 0 && (!hasRoom || (await withCollection(author, short, path)))) {
      later.push(collection);
      continue;
    }
    if (!valid && base !== trial.smallest) continue;
    const field = path.join('.');
    const sample = {
      ...base,
      draft: valid?.draft ?? withField(base.draft, base.kind.schema, { path }),
      lengths: { ...base.lengths, [field]: Math.min(maxItems, length) },
    };
    const longest = await admitList(trial, sample, field);
    if (!valid) continue;
    draft = valid.draft;
    lists.push([field, longest]);
  }
  await storeLists(trial, { ...base, draft }, lists);
  if (later.length > 0) await growLists(trial, base, later);
}

async function longLists(trial: Trial): Promise<void> {
  const { author, smallest, report } = trial;
  const refused = () => ownCollections(trial).filter(({ path }) => !report.stored[path.join('.')]);
  await growLists(trial, smallest, ownCollections(trial));
  // A list of references, such as mounts, is valid only beside a list of their targets, such as volumes.
  let targets = smallest;
  for (const { path, isNamed } of trial.collections) {
    const length = report.stored[path.join('.')];
    const valid =
      isNamed &&
      length &&
      path.length === 2 &&
      path[0] === 'spec' &&
      (await withCollection(author, { ...targets, lengths: {} }, path));
    if (valid) targets = { ...valid, lengths: { ...targets.lengths, [path.join('.')]: length } };
  }
  if (targets !== smallest) await growLists(trial, targets, refused());
  report.refused = refused().map(({ path }) => path.join('.'));
}

/** Writes objects at once. On virtual time, a controller would otherwise never have to combine two changes. */
function writeAll(editor: Editor, sample: Sample, count: number): Promise<Json[]> {
  const objects = Array.from({ length: count }, (_, number) => objectOf(sample, number, count));
  return Promise.all(objects.map((object) => editor.write(sample.kind, object).then(accepted)));
}

async function manyObjects(trial: Trial): Promise<void> {
  let sample = trial.smallest;
  const lengths: Lengths = {};
  for (const { path, maxItems } of trial.collections) {
    if (path.length > 3 || path[0] === 'metadata') continue;
    const valid = await withCollection(trial.author, sample, path);
    if (!valid) continue;
    sample = valid;
    // Long lists in a spec would multiply the objects that the controllers create.
    if (path[0] === 'status') lengths[path.join('.')] = Math.min(maxItems, 20);
  }
  await measure(trial, 'many objects', async (editor, share) => {
    const count = Math.round(sizes.objects * share);
    await writeAll(editor, { ...sample, lengths }, count);
  });
}

/** Gateways compete for node ports and addresses. Each gets a route here, and half of them get an address. */
async function manyGateways({ cluster, author, smallest, report }: Trial): Promise<void> {
  if (smallest.kind.kind !== Gateway.kind) return;
  const route = await smallestSample(author, editorKinds.find(({ kind }) => kind === 'HTTPRoute')!);
  const { client } = cluster.plane;
  const findings = await fastGrowth('many Gateways with routes', minSteps / 5, (share) =>
    Editor.with(cluster, async (editor) => {
      const count = Math.round(sizes.gateways * share);
      const data = { addresses: `198.18.0.1-198.18.0.${count >> 1}` };
      await client.create(ConfigMap, { metadata: { ...poolRecord }, data });
      for (const sample of [route, smallest]) await writeAll(editor, sample, count);
      await delay(settleMs);
      const { items } = await client.list(Gateway, { namespace: editor.namespace });
      if (!items.some(({ status }) => status.addresses?.length && status.listeners?.[0]?.attachedRoutes))
        throw new Error('no Gateway got an address and a route');
      await client.delete(ConfigMap, poolRecord);
    }),
  );
  report.findings.push(...findings);
}

/** The kinds that select tasks, and then the tasks themselves. */
const dependentKinds = ['selector', 'containers'].flatMap((field) =>
  editorKinds.filter((kind) => {
    const { spec = {} } = firstDraftOf(kind);
    return spec[field] && !spec.template;
  }),
);

function ownedBy({ apiVersion, kind, metadata: { name, uid } }: Json): object {
  return { ownerReferences: [{ apiVersion, kind, name, uid, controller: true, blockOwnerDeletion: true }] };
}

async function cycleOfOwners(trial: Trial): Promise<void> {
  const { smallest, author } = trial;
  const dependents = await Promise.all(dependentKinds.map((kind) => smallestSample(author, kind)));
  await measure(trial, 'a cycle of owners', async (editor, share) => {
    const count = Math.round(sizes.cycle * share);
    const owners = await writeAll(editor, smallest, count);
    for (const [at, { metadata }] of owners.entries()) {
      const reply = await editor.patch(smallest.kind, metadata.name, {
        metadata: ownedBy(owners.at(at - 1)),
      });
      // A kind may forbid owners.
      if (reply.body.details?.causes?.[0]?.reason !== 'FieldValueForbidden') accepted(reply);
    }
    for (const [at, dependent] of dependents.entries()) {
      const object = objectOf(dependent, count + at);
      Object.assign(object.metadata, ownedBy(owners[0]));
      accepted(await editor.create(dependent.kind, object));
      await editor.callSubresources(dependent.kind, object.metadata.name);
    }
  });
}

/** Linear work is also too much without a limit, so no encoding may read a body that JSON refuses for its size. */
async function tooManyValues(trial: Trial): Promise<void> {
  const { author, smallest, report } = trial;
  const { kind } = smallest;
  if (!standsForAllKinds(kind)) return;
  for (const { path } of ownCollections(trial)) {
    const object = objectOf({ ...smallest, draft: withField(smallest.draft, kind.schema, { path }) });
    const inner = valueAt(object, path);
    if (!path.includes('0') || typeof inner[0] !== 'string') continue;
    const outer = valueAt(object, path.slice(0, path.indexOf('0')));
    inner.push(...Array(5000).fill(''));
    outer.push(...Array(41).fill(outer[0]));
    object.metadata.name = 'existing';
    for (const [place, code] of Object.entries(await author.sendInEachEncoding(kind, object)))
      if (![400, 413, 415].includes(code))
        report.findings.push({ place, message: `status ${code} for 210,000 values in ${path.join('.')}` });
    return;
  }
}

export function tryKind(cluster: Cluster, kind: AnyKind): Promise<Report> {
  return Editor.with(cluster, async (author) => {
    const smallest = await smallestSample(author, kind);
    accepted(await author.create(kind, { ...objectOf(smallest), metadata: { name: 'existing' } }));
    const mayWriteStatus = (await author.patch(kind, 'existing/status', {})).status < 300;
    const collections = collectionsIn(kind.schema).filter(
      ({ path }) => mayWriteStatus || path[0] !== 'status',
    );
    const report: Report = { findings: [], stored: {}, refused: [] };
    for (const input of [longLists, manyObjects, manyGateways, cycleOfOwners, tooManyValues])
      await input({ cluster, author, smallest, collections, report });
    return report;
  });
}
