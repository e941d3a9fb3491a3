import { defaultKeymap, history, historyKeymap } from '@codemirror/commands';
import { yaml } from '@codemirror/lang-yaml';
import { syntaxHighlighting } from '@codemirror/language';
import { lintGutter, lintKeymap, setDiagnostics } from '@codemirror/lint';
import { EditorState } from '@codemirror/state';
import { EditorView, keymap, lineNumbers } from '@codemirror/view';
import { classHighlighter } from '@lezer/highlight';
import { type ReactNode, useEffect, useEffectEvent, useLayoutEffect, useRef } from 'react';
import { flushSync } from 'react-dom';
import { STYLE_NONCE } from '../ui/theme.ts';

export interface Marker {
  readonly position: { readonly line: number; readonly column: number };
  readonly message: string;
}

/** Chromium would give text typed over a selection an inline style, which the content security policy refuses. */
const typeOverSelection = EditorView.domEventHandlers({
  beforeinput: ({ inputType, data }, view) => {
    const { state } = view;
    if (inputType !== 'insertText' || data === null || state.readOnly || state.selection.main.empty)
      return false;
    view.dispatch(state.replaceSelection(data), { userEvent: 'input.type', scrollIntoView: true });
    return true;
  },
});

/** Read-only without `onChange`. Tab is not bound, so that it moves the focus. */
export function YamlEditor({
  text,
  markers,
  onChange,
}: {
  text: string;
  markers?: readonly Marker[];
  onChange?: (text: string) => void;
}): ReactNode {
  const parent = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(null);
  const readOnly = onChange === undefined;
  const currentText = useEffectEvent(() => text);
  // A deferred render would bring back an older text over the next keystroke.
  const changed = useEffectEvent((next: string) => next !== text && flushSync(() => onChange?.(next)));

  useLayoutEffect(() => {
    view.current = new EditorView({
      parent: parent.current!,
      doc: currentText(),
      extensions: [
        EditorView.cspNonce.of(STYLE_NONCE),
        EditorView.contentAttributes.of({ 'aria-label': 'YAML document', tabindex: '0' }),
        EditorView.updateListener.of((update) => update.docChanged && changed(update.state.doc.toString())),
        EditorState.readOnly.of(readOnly),
        keymap.of([...defaultKeymap, ...historyKeymap, ...lintKeymap]),
        typeOverSelection,
        history(),
        lineNumbers(),
        lintGutter(),
        yaml(),
        syntaxHighlighting(classHighlighter),
      ],
    });
    return () => view.current?.destroy();
  }, [readOnly]);

  useLayoutEffect(() => {
    const { doc } = view.current!.state;
    if (doc.toString() !== text)
      view.current!.dispatch({ changes: { from: 0, to: doc.length, insert: text } });
  }, [text]);

  useEffect(() => {
    const { state } = view.current!;
    const diagnostics = (markers ?? []).map(({ position, message }) => {
      const { from, to } = state.doc.line(Math.min(position.line, state.doc.lines));
      return { from: Math.min(from + position.column - 1, to), to, message, severity: 'error' as const };
    });
    view.current!.dispatch(setDiagnostics(state, diagnostics));
  }, [markers]);

  return <div className="editor" ref={parent} />;
}
