/**
 * The shell scripts of the containers that provide and save artifacts.
 *
 * The scripts that provide inputs read lines of `TARGET SOURCE`, from their arguments and from the files in
 * `paths.lists`. TARGET is a directory below `paths.inputs`, and SOURCE is a directory of the store. The controller
 * builds both from names without spaces or special characters.
 */

const root = '/var/run/gantry/artifacts';

/** The paths in the containers. */
export const paths = {
  store: `${root}/store`,
  inputs: `${root}/inputs`,
  outputs: `${root}/outputs`,
  lists: `${root}/lists`,
  secret: `${root}/secret`,
} as const;

const forEachInput = (body: string): string => `
lost() {
  echo "artifact $1 is no longer in the artifact store; run the step that produced it again (gantry retry --from)" >&2
  exit 1
}
{
  for line in "$@"; do echo "$line"; done
  for list in ${paths.lists}/*; do if [ -f "$list" ]; then cat "$list"; fi; done
} | while read -r target source; do
${body}
done
`;

/** Checks that the inputs exist on the volume, and links each item of a gathered input into its directory. */
export const linkScript = forEachInput(`  [ -d "${paths.store}/$source" ] || lost "$source"
  case $target in */*) ln -sfn "${paths.store}/$source" "${paths.inputs}/$target" ;; esac`);

const rclonePrelude = `
if ! command -v rclone >/dev/null; then
  echo "rclone was not found; install the package rclone on node $GANTRY_NODE_NAME, or set artifactStore.image" >&2
  exit 1
fi
export RCLONE_CONFIG=/dev/null RCLONE_S3_NO_CHECK_BUCKET=true RCLONE_LINKS=true RCLONE_LOG_LEVEL=ERROR
export RCLONE_RETRIES=1 RCLONE_LOW_LEVEL_RETRIES=5
RCLONE_S3_ACCESS_KEY_ID=$(cat ${paths.secret}/accessKeyId)
RCLONE_S3_SECRET_ACCESS_KEY=$(cat ${paths.secret}/secretAccessKey)
export RCLONE_S3_ACCESS_KEY_ID RCLONE_S3_SECRET_ACCESS_KEY
if [ -f ${paths.secret}/ca.crt ]; then export RCLONE_CA_CERT=${paths.secret}/ca.crt; fi
`;

/** S3 has no empty directories, so the object NAME.saved tells an empty artifact from a deleted one. */
export const downloadScript =
  rclonePrelude +
  forEachInput(`  saved=$(rclone lsf --files-only ":s3:$BUCKET/\${source%/*}")
  case $saved in *"\${source##*/}.saved"*) ;; *) lost "$source" ;; esac
  mkdir -p "${paths.inputs}/$target"
  rclone copy ":s3:$BUCKET/$source" "${paths.inputs}/$target"`);

/** Its arguments are the names of the artifacts. */
export const uploadScript = `${rclonePrelude}
for name in "$@"; do
  target=":s3:$BUCKET/$DIRECTORY/$GANTRY_TASK_UID/$name"
  rclone copy "${paths.outputs}/$name" "$target"
  rclone touch "$target.saved"
done
`;
