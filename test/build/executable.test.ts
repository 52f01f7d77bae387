import { statSync } from 'node:fs';
import { expect } from 'chai';
import { mainFile } from '../support/headgate-process.ts';

describe('the build', () => {
  // npx sets this mode only at its first call in a folder, and so not after a new clone or build there.
  it('makes the command executable', () => {
    expect(statSync(mainFile).mode & 0o111).to.equal(0o111);
  });
});
