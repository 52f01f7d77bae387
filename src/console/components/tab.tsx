import { useShortcut } from '../lib/use-shortcut.ts';

type Props = {
  readonly href: string;
  readonly label: string;
  readonly shortcut: string;
  readonly isCurrent: boolean;
};

export function Tab({ href, label, shortcut, isCurrent }: Props) {
  useShortcut(shortcut, () => location.assign(href));
  return (
    <a href={href} aria-current={isCurrent && 'page'} aria-keyshortcuts={shortcut}>
      {label}
    </a>
  );
}
