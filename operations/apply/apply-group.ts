/** Applies a group of objects that were read from manifests. */
import { asApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { type Applied, type ApplySettings, applyTogether } from './apply-objects.ts';
import { untilServed } from './defined-kinds.ts';
import { type DesiredObject, withManifestPosition } from './manifest-objects.ts';

/** Applies all of the objects or none. An error names the file and line that caused it. */
export async function applyManifestObjects(
  { client, clock }: { client: Client; clock: Clock },
  group: readonly DesiredObject[],
  settings: ApplySettings,
): Promise<Applied[]> {
  try {
    const [first] = group;
    // If the resource descriptor lists no verbs, it did not come from API discovery. Instead, it came from a
    // CustomResourceDefinition that this command has just applied. Wait until the API server serves the new
    // kind.
    if (first?.resource.verbs.length === 0 && !settings.clientDryRun && !settings.parameters.dryRun)
      await untilServed(client, first.resource, clock);
    return await applyTogether(client, group, settings);
  } catch (error) {
    throw placed(error, group);
  }
}

/** Adds the manifest file and line of the affected object to an error. */
function placed(error: unknown, group: readonly DesiredObject[]): unknown {
  const { kind, name } = asApiError(error).details;
  const isMeant = ({ resource, object }: DesiredObject): boolean =>
    [resource.plural, resource.kind].includes(kind ?? '') && object.metadata.name === name;
  const one = group.length === 1 ? group[0] : group.find(isMeant);
  return one ? withManifestPosition(error, one) : error;
}
