/** Preformatted text: commands and diffs. */
import { useState } from 'preact/hooks';

export function CopyButton({ text }: { text: string }) {
  const [label, setLabel] = useState('Copy');
  const copy = (): Promise<void> =>
    navigator.clipboard.writeText(text).then(
      () => setLabel('Copied'),
      () => setLabel('Not allowed'),
    );
  return (
    <button type="button" class="small" onClick={copy} onBlur={() => setLabel('Copy')}>
      {label}
    </button>
  );
}

export function Command({ text }: { text: string }) {
  return (
    <div class="command">
      <code>{text}</code>
      <CopyButton text={text} />
    </div>
  );
}

const diffTones: Record<string, string> = { '+': 'good', '-': 'bad' };

export function Diff({ lines }: { lines: readonly string[] }) {
  return (
    <pre class="diff">
      {lines.map((line, at) => (
        <div key={at} class={diffTones[line.charAt(0)]}>{`${line.charAt(0)} ${line.slice(1)}`}</div>
      ))}
    </pre>
  );
}
