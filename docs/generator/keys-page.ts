/**
 * Generates labels-and-annotations.md from the doc comments of the constants that hold `gantry.dev/` keys. The first
 * paragraph of such a comment has the form "Label on Task, set by the job controller. The name of the task's job."
 */
import { stateAnnotations } from '../../api/kinds/health/reported-annotations.ts';
import { sourceFiles, textOf } from '../../test/structure/source-tree.ts';
import { code, escaped, page, paragraph, table } from './markdown.ts';

export interface DescribedKey {
  key: string;
  /** Label, Annotation, Finalizer or Taint. Unset for other names, such as those of provisioners. */
  type?: string | undefined;
  on?: string | undefined;
  setBy?: string | undefined;
  meaning: string;
}

/** Matches a doc comment and the constant or property that follows it. A file's own comment is followed by a gap. */
const definition =
  /\/\*\*((?:(?!\*\/).)*)\*\/\n *(?:export )?(?:const (\w+) =|(\w+):)\s+'([\w.]*gantry\.dev\/[^']*)'/gs;
const description = /^(Label|Annotation|Label and annotation|Finalizer|Taint) on (.+?), set by (.+?)\. (.+)$/;

/** Returns the keys that `source` describes. Omits a label, annotation or finalizer whose comment has another form. */
export function describedKeys(source: string): DescribedKey[] {
  return [...source.matchAll(definition)].flatMap(([, comment = '', constant, property = '', key = '']) => {
    const text = (comment.split(/\n *\*\n/)[0] ?? '').replace(/\n *\*?/g, '').trim();
    const [, type, on, setBy, meaning = text] = description.exec(text) ?? [];
    const isMetadata = /(label|annotation|finalizer|taint)$/i.test(constant ?? property);
    return isMetadata && !type ? [] : [{ key, type, on, setBy, meaning }];
  });
}

export function keysPage(): string {
  const keys = sourceFiles
    .flatMap((file) => describedKeys(textOf(file)))
    .sort((a, b) => `${a.key} ${a.on}`.localeCompare(`${b.key} ${b.on}`, 'en'));
  const isForUsers = ({ setBy = '' }: DescribedKey): boolean => /^(users|administrators)/.test(setBy);
  const setByGantry = keys.filter((key) => key.type && !isForUsers(key));
  return page('Labels, annotations, finalizers and taints', 'the comments of their constants', [
    paragraph(`This page lists every key in the domain \`gantry.dev\` and its subdomains. Job and CronJob are the
      kinds of \`gantry.dev/v1\`. To set a key on tasks, put it into their job's template. A key that ends with \`*\`
      is a prefix.`),
    '## Keys that you set',
    keyTable(keys.filter(isForUsers)),
    '## Keys that Gantry sets',
    paragraph(`You can read these keys and select by the labels, but do not change them. Removing a finalizer
      skips the cleanup that it waits for. Only Gantry's own clients and kubectl see the keys of the type State, which are
      annotations. Another client reads and writes them only if it sends the header \`gantry-stored-form: 1\`.`),
    keyTable(setByGantry),
    '## Other names',
    'These names have the same form, but are not keys in the metadata of an object.',
    keyTable(keys.filter(({ type }) => !type)),
  ]);
}

function keyTable(keys: readonly DescribedKey[]): string {
  return table(
    ['Key', 'Type', 'On', 'Set by', 'Meaning'],
    keys.map(({ key, type = '', on = '', setBy = '', meaning }) => [
      code(key.replace(/[/=-]$/, '$&*')),
      ...[stateAnnotations.has(key) ? 'State' : type, on, setBy, meaning].map(escaped),
    ]),
  );
}
