// @module-tag ci
import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { builtinKinds } from '../../../../api/kinds/registry.ts';
import type { AnyObject } from '../../../../api/meta/object-meta.ts';
import { KindTable } from '../../../../api/server/objects/kind-table.ts';
import { passesFastValidation } from '../../../../api/server/schema/fast-validation.ts';
import type { JsonSchema } from '../../../../api/server/schema/json-schema.ts';
import { compileSchema } from '../../../../api/server/schema/schema.ts';
import { root } from '../../../structure/source-tree.ts';

const directory = join(root, 'manifests');
const kinds = new KindTable(builtinKinds);

const samples = readdirSync(directory)
  .flatMap((file) => parseAllDocuments(readFileSync(resolve(directory, file), 'utf8')))
  .map((document) => document.toJS() as AnyObject)
  .flatMap((object) => {
    const [version = '', group = ''] = object.apiVersion.split('/').reverse();
    const served = kinds.byKind(group, version, object.kind);
    return served ? [{ object, schema: served.schema }] : [];
  });

/** Returns a validator that always uses ajv: `readOnly` is a keyword that the fast check does not support. */
function ajvOf(json: JsonSchema): (object: AnyObject) => boolean {
  const schema = compileSchema({ ...json, readOnly: false });
  return (object) => schema.validate(object).length === 0;
}

describe('the fast validity check', () => {
  it('accepts every object in manifests/, so that no validator has to be compiled', () => {
    expect(samples.length).toBeGreaterThan(20);
    for (const { object, schema } of samples) {
      const draft = structuredClone(object);
      schema.applyDefaults(draft);
      expect([object.metadata.name, passesFastValidation(schema.json, draft)]).toEqual([
        object.metadata.name,
        true,
      ]);
    }
  });

  it('accepts nothing that ajv rejects', async () => {
    const validators = new Map(
      [...new Set(samples.map(({ schema }) => schema.json))].map((json) => [json, ajvOf(json)]),
    );
    const values = fc.oneof(
      fc.constantFrom<unknown>(null, true, '', [], {}, [null], { a: 1 }, 0.5, '10%', '1Gi', 2 ** 40),
      fc.integer(),
      fc.string({ maxLength: 80, unit: 'grapheme' }),
    );
    let refused = 0;
    await fc.assert(
      fc.property(fc.constantFrom(...samples), fc.nat(), values, ({ object, schema }, place, value) => {
        const draft = structuredClone(object);
        replaceAt(draft, place, value);
        schema.applyDefaults(draft);
        const isValid = validators.get(schema.json)!(draft);
        if (!isValid) refused++;
        expect(passesFastValidation(schema.json, draft) && !isValid).toBe(false);
      }),
      { numRuns: 5000 },
    );
    expect(refused).toBeGreaterThan(1000);
  });

  it('defers to ajv for schemas that it does not support', () => {
    expect(passesFastValidation({ type: 'integer', multipleOf: 2 }, 2)).toBe(false);
    expect(passesFastValidation({ type: 'integer' }, 2)).toBe(true);
    expect(passesFastValidation({ properties: { a: { type: 'string' } } }, { a: 'x' })).toBe(false);
  });
});

/** Replaces one nested value of the object, selected by `place`, with `value`. */
function replaceAt(object: object, place: number, value: unknown): void {
  const places = placesIn(object);
  const [owner, name] = places[place % places.length]!;
  owner[name] = value;
}

function placesIn(value: unknown): [Record<string, unknown>, string][] {
  if (typeof value !== 'object' || value === null) return [];
  const owner = value as Record<string, unknown>;
  return Object.keys(owner).flatMap((name) => [
    [owner, name] as [typeof owner, string],
    ...placesIn(owner[name]),
  ]);
}
