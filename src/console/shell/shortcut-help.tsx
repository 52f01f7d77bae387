import { useRef } from 'preact/hooks';
import { useShortcut } from '../lib/use-shortcut.ts';

const SHORTCUTS = {
  g: 'Go to the list of groups',
  '1–9': 'Switch between the views of a group',
  t: 'Open the timeline of a group',
  Arrows: 'Move between the parts of a timeline',
  '/': 'Search the current view',
  p: 'Pause or resume live updates',
  j: 'Select the next event of a state machine',
  k: 'Select the previous event',
  r: 'Start or stop the replay of events',
  Esc: 'Close a panel, or clear the selection',
  '?': 'Show this list',
};

export function ShortcutHelp() {
  const dialog = useRef<HTMLDialogElement>(null);
  const open = () => dialog.current?.showModal();
  useShortcut('?', open);
  return (
    <>
      <button type="button" aria-label="Keyboard shortcuts" onClick={open}>
        ?
      </button>
      <dialog
        ref={dialog}
        aria-label="Keyboard shortcuts"
        onKeyDown={(event) => event.stopPropagation()}
      >
        <h2>Keyboard shortcuts</h2>
        <dl class="facts">
          {Object.entries(SHORTCUTS).map(([key, action]) => (
            <div key={key}>
              <dt>
                <kbd>{key}</kbd>
              </dt>
              <dd>{action}</dd>
            </div>
          ))}
        </dl>
        <button type="button" onClick={() => dialog.current?.close()}>
          Close
        </button>
      </dialog>
    </>
  );
}
