/** Finds valid drafts. A schema does not state every rule, so the API server's refusals say which field to change. */
import type { AnyKind } from '../../api/kinds/define-kind.ts';
import type { Json } from '../conformance/resource.ts';
import { expand, type Lengths, type Path, valueAt, withField } from './drafts.ts';
import type { Editor, Reply } from './editor.ts';
import { firstDraftOf, titleOf } from './kinds.ts';

export interface Sample {
  kind: AnyKind;
  draft: Json;
  lengths: Lengths;
}

const generatedKey = /\.(example\.com\/)?n\d.*/;
const maxRepairs = 24;

/** Returns one of `count` objects. Its references name the next one, and those of the last name the first. */
export function objectOf({ draft, lengths }: Sample, number = 0, count = 2): Json {
  const object = expand(draft, lengths, (number + 1) % count);
  return { ...object, metadata: { ...object.metadata, name: `n${number}` } };
}

/** Sends a dry run. A status goes to the object `existing`. */
export async function tryOut(editor: Editor, sample: Sample): Promise<Reply> {
  const { status, ...object } = objectOf(sample);
  const reply = await editor.create(sample.kind, object, { isDryRun: true });
  return status && reply.status < 300
    ? editor.patch(sample.kind, 'existing/status?dryRun=All', { status })
    : reply;
}

async function repaired(editor: Editor, sample: Sample, kept: Path): Promise<Sample | undefined> {
  const { schema } = sample.kind;
  const attempts = new Map<string, number>();
  let { draft } = sample;
  for (let repairs = 0; repairs < maxRepairs; repairs++) {
    draft = withField(draft, schema, { path: kept });
    const { status, body } = await tryOut(editor, { ...sample, draft });
    if (status < 300) return { ...sample, draft };
    const field: string | undefined = body.details?.causes?.[0]?.field
      ?.replaceAll(/\[(.*?)\]/g, '.$1')
      .replaceAll(/\.\d+/g, '.0')
      .replace(generatedKey, '.0');
    if (!field) break;
    const path = field.split('.');
    const attempt = attempts.get(field) ?? (valueAt(draft, path) === undefined ? 0 : 1);
    attempts.set(field, attempt + 1);
    // A field that must stay, and is refused with any value, needs other fields beside it.
    const needsSiblings =
      attempt >= 2 && path.length > 2 && path.at(-1) !== '0' && path.every((name, at) => name === kept[at]);
    draft = withField(
      draft,
      schema,
      needsSiblings ? { path: path.slice(0, -1), attempt: attempt - 2 } : { path, attempt },
    );
  }
  return undefined;
}

export async function smallestSample(editor: Editor, kind: AnyKind): Promise<Sample> {
  const first = { kind, draft: firstDraftOf(kind), lengths: {} };
  const sample = await repaired(editor, first, []);
  if (sample) return sample;
  const { body } = await tryOut(editor, first);
  throw new Error(`add a valid spec of ${titleOf(kind)} to test/growth/kinds.ts: ${body.message}`);
}

/** Adds a list or map of two items, unless the API server refuses all attempts. */
export function withCollection(editor: Editor, sample: Sample, path: Path): Promise<Sample | undefined> {
  return repaired(editor, { ...sample, lengths: { ...sample.lengths, [path.join('.')]: 2 } }, path);
}
