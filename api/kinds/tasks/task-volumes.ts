/** The schema and validation of a task's volumes. The declarations in volume-types/ supply the sources. */

import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import { forbidden, requiredValue } from '../causes.ts';
import { closedObject, text } from '../shapes.ts';
import { schemaParts } from './volume-types/schema-parts.ts';
import { inlineSourcesOf, sourceFields } from './volume-types/volume-types.ts';

export const volumeShape = closedObject({
  name: text('The name of the volume. Must be a DNS label and unique within the task.'),
  ...sourceFields('inline', schemaParts),
});

export type Volume = Static<typeof volumeShape>;

export function validateVolumes(volumes: readonly Volume[], path: string): Cause[] {
  const seen = new Set<string>();
  return volumes.flatMap((volume, index) => {
    const field = `${path}[${index}]`;
    const causes = validateSource(volume, field);
    const problem = dnsLabelError(volume.name);
    if (problem) causes.push({ field: `${field}.name`, message: problem });
    else if (seen.has(volume.name))
      causes.push({ field: `${field}.name`, message: `Duplicate value: ${JSON.stringify(volume.name)}` });
    seen.add(volume.name);
    return causes;
  });
}

function validateSource(volume: Volume, path: string): Cause[] {
  const [first, second] = inlineSourcesOf(volume);
  if (!first) return [requiredValue(path, 'must specify a volume type')];
  if (second) return [forbidden(`${path}.${second.name}`, 'may not specify more than 1 volume type')];
  return first.type.validate(first.source, `${path}.${first.name}`, schemaParts);
}
