/** Parses the mount table of a process, /proc/PID/mountinfo. Pure functions. */

export interface MountEntry {
  id: string;
  /** The file system's device number, as `major:minor`. */
  device: string;
  /** The directory of the file system that is mounted. */
  root: string;
  path: string;
  /** The options of this mount, such as `nosuid`. */
  options: string[];
  /** How mount events propagate, such as `shared` or `master`. */
  tags: string[];
  type: string;
  source: string;
  /** Also set if the whole file system has turned read-only after an error. */
  isReadOnly: boolean;
}

/** Returns the mounts, oldest first. */
export function mountsIn(table: string): MountEntry[] {
  return table.split('\n').flatMap((line) => {
    const [own = '', ofFileSystem] = line.split(' - ');
    if (ofFileSystem === undefined) return [];
    const [id = '', , device = '', root = '', path = '', options = '', ...tags] = own.split(' ');
    const [type = '', source = '', fileSystemOptions = ''] = ofFileSystem.split(' ');
    return {
      id,
      device,
      root,
      path: unescaped(path),
      options: options.split(','),
      tags: tags.map((tag) => tag.split(':')[0]!),
      type,
      source,
      isReadOnly: `${options},${fileSystemOptions}`.split(',').some((each) => /^(emergency_)?ro$/.test(each)),
    };
  });
}

/** Decodes octal escapes, such as `\040` for a space. */
export function unescaped(path: string): string {
  return path.replaceAll(/\\([0-7]{3})/g, (_escape, code: string) =>
    String.fromCharCode(Number.parseInt(code, 8)),
  );
}
