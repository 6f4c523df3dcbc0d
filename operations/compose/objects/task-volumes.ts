/** Turns what one service mounts into the volumes of its tasks, and the ConfigMap and Secret behind them. */
import { posix } from 'node:path';
import { copyAnnotation, machinePathsAnnotation } from '../../../api/kinds/tasks/compose-annotations.ts';
import { formatBytes } from '../../../api/meta/quantity.ts';
import type { FileMount, Mount } from '../file/mounts.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';
import type { BindSource, BindSources } from './bind-sources.ts';
import { type Claims, colocatedClaims } from './claims.ts';
import { compact, type Json, objectName } from './compose-object.ts';
import { type CopiedFile, isPrivate } from './copied-files.ts';
import { FileSet, unusedName } from './file-set.ts';
import type { HostPathSource } from './machine-paths.ts';

export interface ProjectStorage {
  project: Project;
  /** Whether the target is a local cluster on this machine. */
  local: boolean;
  binds: BindSources;
  claims: Claims;
}

export class TaskVolumes {
  readonly mounts: Json[] = [];
  /** The names of the volumes that are initialized with the image's files at their mount path. */
  readonly populated: Set<string>;
  readonly configMap: FileSet;
  readonly secret: FileSet;
  /** The annotations that the mounts need on the task. */
  readonly annotations: Record<string, string> = {};
  readonly #sources: Map<string, Json>;

  /** `previous` belongs to another service of the same task. This object takes over its volumes and annotations. */
  constructor(
    service: ComposeService,
    { project, local, binds, claims }: ProjectStorage,
    previous?: TaskVolumes,
  ) {
    this.#sources = new Map(previous ? previous.#sources : []);
    this.populated = new Set(previous?.populated);
    Object.assign(this.annotations, previous?.annotations);
    this.configMap = new FileSet('ConfigMap', objectName(`${service.name}-files`));
    this.secret = new FileSet('Secret', this.configMap.name);
    for (const claimName of colocatedClaims(service, project, claims))
      this.#sources.set(claimName, { persistentVolumeClaim: { claimName } });
    for (const mount of service.mounts) {
      const [bind, claim] = [binds.get(mount), claims.names.get(mount)];
      if (mount.propagation === 'Bidirectional' && !service.fields.privileged?.flag())
        throw mount.at.error('shared propagation needs privileged: true; to only receive mounts, use rslave');
      if (bind?.type === 'hostPath' && local) this.annotations[machinePathsAnnotation] = 'true';
      if (bind) this.#addBind(mount, bind);
      else this.#addVolume(mount, claim);
    }
    for (const section of ['secrets', 'configs'] as const)
      for (const mount of service[section]) this.#addDefinedFile(section, mount, project);
    for (const { source, target } of service.devices) this.#add({ target }, { hostPath: { path: source } });
    const sharedBytes = service.fields.shm_size?.bytes();
    if (sharedBytes) this.#add({ target: '/dev/shm' }, memorySource(sharedBytes));
  }

  get volumes(): Json[] {
    return [...this.#sources].map(([name, source]) => ({ name, ...source }));
  }

  #addVolume(mount: Mount, claim: string | undefined): void {
    if (mount.type === 'tmpfs') this.#add(mount, memorySource(mount.sizeBytes));
    else if (mount.type === 'image') this.#add(mount, { image: { reference: mount.source } });
    else {
      const name = claim === undefined ? this.#add(mount, { emptyDir: {} }) : this.#mount(mount, claim);
      if (mount.type === 'volume' && !mount.noCopy && !mount.readOnly) this.populated.add(name);
    }
  }

  #addBind(mount: Mount, bind: BindSource): void {
    const { target, readOnly } = mount;
    if (bind.type === 'hostPath') this.#addHostPath(mount, bind);
    if (bind.type === 'claim') {
      this.#mount({ target, readOnly, subPath: bind.subPath }, bind.name);
      for (const directory of bind.directories) this.#createDirectory(bind.name, directory);
    }
    if (bind.type === 'upload')
      this.#add({ target, readOnly, subPath: bind.subPath }, { upload: { name: bind.upload.name } });
    if (bind.type === 'file') {
      this.#addFile(target, bind.file);
      this.#copyLast([bind.file], bind.readOnly);
    }
    if (bind.type === 'files') {
      const set = bind.files.some(({ isSecret }) => isSecret) ? this.secret : this.configMap;
      const items = bind.files.map(({ path, content, mode }) =>
        compact({ key: set.add(path, content), path, mode }),
      );
      this.#add({ target }, fileSource(set, { items }));
      this.#copyLast(bind.files, readOnly);
    }
  }

  /**
   * A node creates a missing subPath. It is mounted elsewhere than at its own place, because a container can neither
   * remove a mount point nor rename a file across one.
   */
  #createDirectory(claim: string, subPath: string): void {
    const target = posix.join('/.gantry-directories', claim, subPath);
    if (!this.mounts.some((mount) => mount['mountPath'] === target))
      this.#mount({ target, subPath, readOnly: true }, claim);
  }

  #addHostPath({ target, readOnly, propagation }: Mount, { path, pathType, subPath }: HostPathSource): void {
    // As in Docker, a read-only mount covers the file systems below it, unless mounts propagate.
    const isRecursive = readOnly && !propagation && !subPath && (pathType ?? 'Directory') === 'Directory';
    const options = {
      mountPropagation: propagation,
      recursiveReadOnly: isRecursive ? 'IfPossible' : undefined,
    };
    this.#add({ target, readOnly, subPath, options }, { hostPath: compact({ path, type: pathType }) });
  }

  /** Has the agent copy the files of the last mount, if the container's user must write or own them. */
  #copyLast(files: readonly CopiedFile[], readOnly: boolean): void {
    if (readOnly && !files.some(({ mode }) => isPrivate(mode))) return;
    const mount = Object.assign(this.mounts.at(-1)!, readOnly && { readOnly });
    this.annotations[copyAnnotation] = [this.annotations[copyAnnotation] ?? [], mount['name']].flat().join();
  }

  #addDefinedFile(section: 'secrets' | 'configs', mount: FileMount, { definitions }: Project): void {
    const { source, target, mode } = mount;
    const isSecret = section === 'secrets';
    const file = definitions.file(section, mount);
    if ('content' in file) {
      this.#addFile(target, { path: source, content: file.content, mode, isSecret });
      return;
    }
    const key = file.externalName;
    const object = { kind: isSecret ? 'Secret' : 'ConfigMap', name: objectName(key) } as const;
    this.#add({ target, subPath: key }, fileSource(object, { items: [compact({ key, path: key, mode })] }));
  }

  #addFile(target: string, { path, content, mode, isSecret }: CopiedFile): void {
    const set = isSecret ? this.secret : this.configMap;
    this.#add({ target, subPath: set.add(path, content) }, fileSource(set, { defaultMode: mode }));
  }

  /** Mounts a new volume, which is named after the mount path. Returns that name. */
  #add(place: MountPlace, source: Json): string {
    const name = unusedName(objectName(posix.basename(place.target).slice(0, 50)), this.#sources);
    this.#sources.set(name, source);
    return this.#mount(place, name);
  }

  #mount({ target, subPath, readOnly, options }: MountPlace, name: string): string {
    this.mounts.push(
      compact({ name, mountPath: target, subPath, readOnly: readOnly || undefined, ...options }),
    );
    return name;
  }
}

type MountPlace = Pick<Mount, 'target' | 'subPath'> & { readOnly?: boolean; options?: Json };

function memorySource(bytes: number | undefined): Json {
  return { emptyDir: compact({ medium: 'Memory', sizeLimit: bytes ? formatBytes(bytes) : undefined }) };
}

function fileSource({ kind, name }: Pick<FileSet, 'kind' | 'name'>, options: Json): Json {
  return kind === 'Secret'
    ? { secret: compact({ secretName: name, ...options }) }
    : { configMap: compact({ name, ...options }) };
}
