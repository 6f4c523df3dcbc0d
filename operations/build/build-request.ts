/** The request and the result of a build, wherever it runs. */
import type { BaseRequest } from './base-images.ts';
import type { LocalBuildRequest } from './local-build.ts';

/** A value for `RUN --mount=type=secret`, from a file or from an environment variable. */
export type BuildSecret = { id: string; file: string } | { id: string; env: string };

export interface BuildRequest
  extends BaseRequest,
    Omit<LocalBuildRequest, 'name' | 'secretFlags' | 'imageOf'> {
  /** The image's names, such as `shop:2`. At least one is required. */
  tags: readonly string[];
  secrets?: readonly BuildSecret[];
}

export interface BuiltImage {
  /** The first of `tags`, pinned by digest. The digest stays the same when the whole build comes from the cache. */
  image: string;
  digest: string;
  tags: string[];
}
