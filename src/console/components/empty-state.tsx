import type { ComponentChildren } from 'preact';

type Props = { readonly title: string; readonly children?: ComponentChildren };

export function EmptyState({ title, children }: Props) {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {children}
    </div>
  );
}
