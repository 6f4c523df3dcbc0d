/**
 * A CodeMirror editor for YAML. It is mounted in a shadow root, where CodeMirror uses adopted style sheets. In the
 * document itself, CodeMirror would add a style element, which the Content Security Policy forbids.
 */
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands';
import { yaml } from '@codemirror/lang-yaml';
import { HighlightStyle, syntaxHighlighting } from '@codemirror/language';
import { searchKeymap } from '@codemirror/search';
import { EditorState } from '@codemirror/state';
import { EditorView, highlightSpecialChars, keymap, lineNumbers } from '@codemirror/view';
import { tags } from '@lezer/highlight';
import { useLayoutEffect, useRef } from 'preact/hooks';

const colors = HighlightStyle.define([
  { tag: tags.propertyName, color: 'var(--accent)' },
  { tag: tags.string, color: 'var(--good)' },
  { tag: tags.comment, color: 'var(--quiet)' },
]);
const panel = { background: 'var(--sunken)', color: 'var(--quiet)', borderColor: 'var(--line)' };
const theme = EditorView.theme({
  '&': { maxHeight: '65vh' },
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller': { font: 'var(--code-font)' },
  '.cm-content': { caretColor: 'var(--text)' },
  '.cm-gutters, .cm-panels, .cm-button, .cm-textfield': panel,
});

/** Without `onChange` the text is read-only. */
export function CodeEditor({ text, onChange }: { text: string; onChange?: (text: string) => void }) {
  const host = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(undefined);
  useLayoutEffect(() => {
    const root = host.current!.attachShadow({ mode: 'open' });
    const extensions = [
      lineNumbers(),
      history(),
      highlightSpecialChars(),
      keymap.of([...defaultKeymap, ...historyKeymap, ...searchKeymap]),
      yaml(),
      syntaxHighlighting(colors),
      theme,
      EditorView.lineWrapping,
      EditorState.readOnly.of(!onChange),
      EditorView.contentAttributes.of({ 'aria-label': 'YAML', tabindex: '0' }),
      EditorView.updateListener.of(({ docChanged, state }) => docChanged && onChange?.(state.doc.toString())),
    ];
    view.current = new EditorView({ root, parent: root, doc: text, extensions });
    return () => view.current?.destroy();
  }, []);
  useLayoutEffect(() => {
    const editor = view.current!;
    if (editor.state.doc.toString() === text) return;
    const { scrollTop } = editor.scrollDOM;
    editor.dispatch({ changes: { from: 0, to: editor.state.doc.length, insert: text } });
    editor.scrollDOM.scrollTop = scrollTop;
  }, [text]);
  return <div class="editor" ref={host} />;
}
