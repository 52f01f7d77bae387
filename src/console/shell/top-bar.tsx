import type { Connection } from '../api/live-updates.ts';
import { Id } from '../components/text.tsx';
import { useShortcut } from '../lib/use-shortcut.ts';
import { ShortcutHelp } from './shortcut-help.tsx';
import { ReadOnlyBadge, SignOut } from './sign-in.tsx';
import { ThemeSelect } from './theme-select.tsx';

const BADGES = {
  connecting: { label: 'Connecting', tone: 'neutral' },
  live: { label: 'Live', tone: 'ok' },
  paused: { label: 'Paused', tone: 'warning' },
  disconnected: { label: 'Disconnected', tone: 'error' },
};

type Props = {
  readonly groupId: string | undefined;
  readonly connection: Connection;
  readonly onTogglePause: () => void;
  readonly onSkip: () => void;
};

export function TopBar({ groupId, connection, onTogglePause, onSkip }: Props) {
  useShortcut('g', () => location.assign('#/groups'));
  useShortcut('p', onTogglePause);
  const { label, tone } = BADGES[connection];
  return (
    <header class="top-bar">
      <button type="button" class="skip" onClick={onSkip}>
        Skip to content
      </button>
      <a class="brand" href="#/groups">
        <img src="icon.svg" alt="" width="26" height="26" />
        Headgate
      </a>
      <nav class="breadcrumbs" aria-label="Breadcrumbs">
        <a href="#/groups">Groups</a>
        {groupId !== undefined && (
          <>
            <span class="muted">/</span>
            <Id>{groupId}</Id>
          </>
        )}
      </nav>
      <a href="#/instances">Instances</a>
      <span class={`badge ${tone}`} role="status">
        {label}
      </span>
      <button type="button" onClick={onTogglePause}>
        {connection === 'paused' ? 'Resume' : 'Pause'}
      </button>
      <ThemeSelect />
      <ShortcutHelp />
      <ReadOnlyBadge />
      <SignOut />
    </header>
  );
}
