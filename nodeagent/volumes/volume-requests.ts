/** Tells the preview of a restore which local volumes this node holds. */
import { type HeldVolumes, heldVolumesPath } from '../../api/meta/restore-report.ts';
import type { HttpServer } from '../../client/transport/http-server.ts';
import type { ClaimDirectories } from './claim-directories.ts';

export class VolumeRequests {
  readonly #claims: Pick<ClaimDirectories, 'heldPaths'> | undefined;

  /** `claims` is undefined on a node that does not support persistent volumes. */
  constructor(claims: Pick<ClaimDirectories, 'heldPaths'> | undefined) {
    this.#claims = claims;
  }

  serve(server: HttpServer): void {
    server.get(
      heldVolumesPath,
      async (): Promise<HeldVolumes> => ({ paths: (await this.#claims?.heldPaths()) ?? [] }),
    );
  }
}
