/**
 * Returns the revision of the latest write to an API object. The store's own revision is unsuitable, because
 * writing metrics also advances it.
 */

import { progressKey, registryPrefix } from '../../api/server/objects/keys.ts';
import { scanPrefix } from '../../api/server/objects/scan-prefix.ts';
import type { Store } from '../../api/store/store.ts';

export async function lastWrite(store: Store): Promise<number> {
  let last = 0;
  for await (const { key, modRevision } of scanPrefix(store, registryPrefix))
    if (key !== progressKey) last = Math.max(last, Number(modRevision));
  return last;
}
