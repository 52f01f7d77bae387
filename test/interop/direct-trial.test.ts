import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import {
  codeBlocks,
  type ExampleRun,
  RUN_TIMEOUT_MS,
  runExample,
} from '../support/example-steps.ts';
import { projectRoot } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';

const page = readFileSync(join(projectRoot, 'docs/direct-mode.md'), 'utf8');
const section = page.split('\n## ').find((text) => text.startsWith('Trying it')) ?? '';

describe('"Trying it" in docs/direct-mode.md', function () {
  this.timeout(RUN_TIMEOUT_MS);
  let run: ExampleRun;

  before(async function () {
    requireKafka(this);
    run = await runExample(codeBlocks(section, 'sh'));
  });

  it('runs both instances in direct mode', () => {
    expect(run.outputOf('groups members')).to.match(/ MODE .* direct .* direct /s);
  });

  it('drains the first instance on SIGTERM', () => {
    expect(run.outputOf('groups why')).to.match(/drain.* first|first.* drain/i);
    expect(run.outputOf('groups why')).not.to.include('Unfinished');
  });

  it('prints the word counts that the page shows while Headgate is frozen', () => {
    expect(run.outputOf('kill -STOP')).to.equal(codeBlocks(section, 'text')[0]);
  });

  it('removes its data', () => {
    expect(run.hasLeftData).to.equal(false);
  });
});
