import { useLayoutEffect } from 'preact/hooks';

const TYPED_FIELDS = 'input:not([type=checkbox]), select';

/** Runs an action when its key is pressed without modifiers, outside a field that takes typed text. */
export function useShortcut(key: string, action: () => void): void {
  useLayoutEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (event.key !== key || event.ctrlKey || event.metaKey || event.altKey) return;
      if (event.target instanceof Element && event.target.matches(TYPED_FIELDS)) return;
      event.preventDefault();
      action();
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, [key, action]);
}
