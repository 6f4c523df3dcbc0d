/** Schemas for the data flow of a workflow: outputs, fan-out, artifacts and caching. step-data-rules.ts validates them. */
import type { Static } from 'typebox';
import { bucketFields } from '../bucket.ts';
import { closedObject, count, describedObject, flag, list, oneOf, optional, text } from '../shapes.ts';
import { outputsShape } from '../tasks/task-outputs.ts';
import { expression } from './expression-shapes.ts';

const artifactName = (description: string) =>
  text(description, {
    pattern: '^[A-Za-z0-9][A-Za-z0-9_-]*$',
    expected: 'a letter or digit followed by letters, digits, hyphens and underscores, such as model-1',
    maxLength: 63,
  });

const artifactsShape = describedObject(
  "Directories of files that pass between steps through the workflow's artifactStore.",
  {
    inputs: optional(
      list(
        closedObject({
          step: text('The earlier step that produced the artifact.'),
          name: artifactName('The name of the artifact in that step.'),
          index: optional(
            expression(
              'For an artifact of a step with forEach, a CEL expression for the index of one item. If unset, the directory has a subdirectory for each item, named 0, 1 and so on.',
              '0',
            ),
          ),
          path: text('The absolute path of the read-only directory in the containers.'),
        }),
        'The artifacts of earlier steps that this step reads.',
        { maxItems: 20, mapKeys: ['path'] },
      ),
    ),
    outputs: optional(
      list(
        closedObject({
          name: artifactName('The name by which later steps refer to the artifact.'),
          path: text('The absolute path of the directory in the containers. It is empty when a task starts.'),
        }),
        'The artifacts that this step produces.',
        { maxItems: 20, mapKeys: ['name'] },
      ),
    ),
  },
);

export const stepDataFields = {
  outputs: optional(
    outputsShape(
      "The small results that the step's job writes to the files $GANTRY_OUTPUTS/NAME. Later steps read them as steps.STEP.outputs.NAME.",
    ),
  ),
  forEach: optional(
    expression(
      'A CEL expression for a list; write a fixed list in quotes, as in "[1, 2]". The job runs one task for each item, and env can use `item` and `index`. Each output becomes a list in the order of the items.',
      '[1, 2]',
    ),
  ),
  artifacts: optional(artifactsShape),
  cache: optional(
    describedObject(
      'Reuses the result of an earlier step in the same namespace that had the same job, variables and input artifacts.',
      {
        ttlSeconds: count('The number of seconds for which a result may be reused.', { minimum: 1 }),
      },
    ),
  ),
};

export const artifactStoreShape = describedObject(
  "Where the steps' artifacts are stored. Set either claimName or s3.",
  {
    claimName: optional(
      text('A PersistentVolumeClaim. Steps can run on different nodes only if its volume is shared.'),
    ),
    s3: optional(
      describedObject('A bucket of an S3-compatible service. Tasks copy their artifacts with rclone.', {
        ...bucketFields,
        secretName: optional(
          text(
            'A Secret with the keys `accessKeyId` and `secretAccessKey`, and optionally `sessionToken`, `ca.crt`, `httpsProxy`, `httpProxy` and `noProxy`. Required unless instanceRole is true.',
          ),
        ),
        instanceRole: optional(
          flag(
            "If true, tasks get temporary credentials for their node's role from the cloud's metadata service, which they must be able to reach.",
          ),
        ),
        serverSideEncryption: optional(
          oneOf(
            ['AES256', 'aws:kms'],
            'The encryption to request for each object. A bucket that uses SSE-KMS needs aws:kms, even if that is its default.',
          ),
        ),
        kmsKeyId: optional(
          text('The ID or ARN of the key for aws:kms. If unset, the service chooses the key.', {
            minLength: 1,
            maxLength: 2048,
          }),
        ),
      }),
    ),
    reclaimPolicy: optional(
      oneOf(
        ['Retain', 'Delete'],
        'What happens to the artifacts when the workflow is deleted. Defaults to Retain. Delete spares cached artifacts that another workflow still uses.',
      ),
    ),
    image: optional(
      text(
        "The image of the containers that Gantry adds to provide, save and delete artifacts. It needs sh and, for S3, rclone. If unset, the containers run the node's programs.",
        { minLength: 1, maxLength: 512 },
      ),
    ),
  },
);

export const stepDataStatusFields = {
  results: optional(
    list(
      text('The name of a ConfigMap.'),
      "The ConfigMaps that hold the step's outputs and the location of its artifacts, keyed by the index of the item.",
    ),
  ),
  cached: optional(flag('True if the result came from the cache, so that its program did not run.')),
  reusedArtifacts: optional(
    text(
      'The directory in the artifact store to which the cache referred the step. It is kept while this workflow exists.',
    ),
  ),
};

export type ArtifactStore = Static<typeof artifactStoreShape>;
export type ArtifactInput = NonNullable<Static<typeof artifactsShape>['inputs']>[number];
