import { CappedList } from './capped-list.tsx';
import { Id } from './text.tsx';

export function NameList({ names }: { readonly names: readonly string[] }) {
  return (
    <CappedList items={names} limit={3} layout="lines">
      {(name) => <Id>{name}</Id>}
    </CappedList>
  );
}
