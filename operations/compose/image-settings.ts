/** Warns of the instructions in a service's image that Docker would follow and Gantry does not: VOLUME and HEALTHCHECK. */
import { posix } from 'node:path';
import type { ImageSettings } from '../build/registry-access.ts';
import type { ComposeService } from './file/service.ts';
import type { Warn } from './file/value.ts';

export function warnOfImageSettings(
  { at, fields, mounts }: ComposeService,
  image: ImageSettings,
  warn: Warn,
): void {
  // A mount below the path also counts, because that is where the author has chosen to keep the data.
  const isMounted = (path: string): boolean =>
    mounts.some(({ target }) => `${path}/`.startsWith(`${target}/`) || target.startsWith(`${path}/`));
  for (const path of Object.keys(image.Volumes ?? {}).map((each) => posix.resolve('/', each)))
    if (!isMounted(path))
      warn(
        at,
        `the image keeps data in ${JSON.stringify(path)}, which is lost at each restart; to keep it, add the path to volumes`,
      );
  const [check = 'NONE'] = image.Healthcheck?.Test ?? [];
  if (check !== 'NONE' && !fields.healthcheck)
    warn(at, "Gantry does not run the image's HEALTHCHECK; copy it to the service's healthcheck");
}
