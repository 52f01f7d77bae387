import { useLayoutEffect, useState } from 'preact/hooks';

const STORAGE_KEY = 'headgate.theme';

export function ThemeSelect() {
  const [theme, setTheme] = useState(() => storage()?.getItem(STORAGE_KEY) ?? 'system');
  useLayoutEffect(() => {
    document.documentElement.dataset['theme'] = theme;
  }, [theme]);
  const select = (value: string) => {
    setTheme(value);
    storage()?.setItem(STORAGE_KEY, value);
  };
  return (
    <select
      aria-label="Theme"
      value={theme}
      onChange={({ currentTarget }) => select(currentTarget.value)}
    >
      <option value="system">System theme</option>
      <option value="light">Light theme</option>
      <option value="dark">Dark theme</option>
    </select>
  );
}

/** Returns local storage, or undefined if the user has blocked site data. */
function storage(): Storage | undefined {
  try {
    return localStorage;
  } catch {
    return undefined;
  }
}
