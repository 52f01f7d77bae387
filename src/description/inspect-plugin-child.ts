/**
 * The process of `inspectPlugin`. It reports once when it has started, and once after the import.
 * A report is an error message, or empty.
 */

import { errorMessage } from '../../machines/lib/error-message.ts';
import { importPlugin } from './import-plugin.ts';

process.on('disconnect', () => process.exit());
process.on('message', async () => {
  const problem = await importPlugin(process.argv[2] ?? '').then(
    () => '',
    (error: unknown) => errorMessage(error) || 'it threw an error without a message',
  );
  process.send?.(problem);
});
process.send?.('');
