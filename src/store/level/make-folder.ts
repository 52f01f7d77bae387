import { mkdir, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';

/**
 * Creates a folder and its missing parents one at a time. Node's recursive `mkdir` loops forever,
 * occupying a thread, on file systems such as `/proc` that report ENOENT for a new folder.
 *
 * @throws the file system's error, or an error that names a path component that is a file.
 */
export async function makeFolder(folder: string): Promise<void> {
  const missing: string[] = [];
  for (let ancestor = resolve(folder); !(await isFolder(ancestor)); ancestor = dirname(ancestor))
    missing.push(ancestor);
  for (const path of missing.reverse()) {
    await mkdir(path).catch((error: NodeJS.ErrnoException) => {
      // Another process may have created the folder in the meantime.
      if (error.code !== 'EEXIST') throw error;
    });
  }
}

/** Returns false if the path does not exist. Rejects if it exists and is not a folder. */
async function isFolder(path: string): Promise<boolean> {
  try {
    if ((await stat(path)).isDirectory()) return true;
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return false;
    // An ancestor is a file. The error is raised when the caller reaches that ancestor.
    if (error instanceof Error && 'code' in error && error.code === 'ENOTDIR') return false;
    throw error;
  }
  throw new Error(`${path} is a file, not a folder`);
}
