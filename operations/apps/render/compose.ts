/** Renders a Compose project: builds its images in the cluster, uploads its mounted folders, and converts it. */

import { dirname, join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import type { Manifest } from '../../apply/manifest.ts';
import { withKeptClaims } from '../../compose/bind-claims.ts';
import { readLocalFile } from '../../compose/file/local-file.ts';
import { loadProject, type Project } from '../../compose/file/project.ts';
import { provideImages } from '../../compose/images.ts';
import { fitToNamespace } from '../../compose/live-objects.ts';
import { asManifest } from '../../compose/manifests.ts';
import { convertProject } from '../../compose/objects/convert.ts';
import { sendUpload } from '../../run/send-upload.ts';
import type { RenderRequest } from './rendering.ts';
import { withDecryptedEnvFiles } from './sops-files.ts';

const shownBuildLines = 15;

/** `files` has absolute paths. The project has the name of the application. */
export async function renderCompose(request: RenderRequest, files: readonly string[]): Promise<Manifest[]> {
  const { access, directory, values, preview, decrypted, onWarning } = request;
  decrypted.require((file) => join(directory, file) === join(dirname(files[0] ?? ''), '.env'));
  const env = { GANTRY_COMMIT: request.commit, ...values, GANTRY_PREVIEW: preview ?? '' };
  const project = await withDecryptedEnvFiles(request, () =>
    loadProject({
      files: files.map((file) => readLocalFile(file)),
      env,
      name: access.name,
      onWarning,
    }),
  );
  const conversion = await withKeptClaims(await convertProject(project), access);
  await fitToNamespace(conversion.objects, project, access);
  const images = await decrypted.hiddenDuring(() => buildImages(request, project), buildSecretFiles(project));
  for (const upload of conversion.uploads) await sendUpload(access, upload);
  return (await fitToNamespace(conversion.withImages(images), project, access)).map(asManifest);
}

function buildSecretFiles({ services, definitions }: Project): string[] {
  const secrets = services
    .flatMap(({ build }) => build?.secrets ?? [])
    .map((mount) => definitions.file('secrets', mount));
  return secrets.flatMap((secret) => ('path' in secret && secret.path) || []);
}

async function buildImages(request: RenderRequest, project: Project): Promise<Map<string, string>> {
  const { access, signal, buildTools, onLog } = request;
  if (project.services.some(({ build }) => build)) access.onProgress('building the images');
  let recent: string[] = [];
  try {
    return await provideImages(project, {
      tools: async () => buildTools,
      namespace: access.namespace,
      signal,
      onOutput: (service, output) => {
        const line = `${service} | ${stripVTControlCharacters(output)}`;
        recent = [...recent.slice(1 - shownBuildLines), line];
        onLog(line);
      },
    });
  } catch (error) {
    if (!hasReason(error, 'BadRequest')) throw error;
    throw new ApiError('BadRequest', [error.message, ...recent].join('\n  '));
  }
}
