import { readFileSync } from 'node:fs';
import { expect } from 'chai';
import { streamsGroupConfigs } from '../../machines/config/streams-group-configs.ts';
import { settingNames } from '../../src/config/definitions.ts';
import { renderSettingsDocs } from '../../src/config/settings-docs.ts';

describe('renderSettingsDocs()', () => {
  it('matches docs/settings.md', () => {
    const written = readFileSync('docs/settings.md', 'utf8');
    expect(written, 'run: headgate config --markdown > docs/settings.md').to.equal(
      renderSettingsDocs(),
    );
  });

  it('labels settings that have no effect or are not implemented', () => {
    const marked = (mark: string) =>
      renderSettingsDocs()
        .split('\n')
        .flatMap((line) => (line.endsWith(`*${mark}* |`) ? [line.split('`')[1]] : []));
    expect(marked('no effect')).to.include('group.coordinator.threads');
    expect(marked('not yet')).to.deep.equal([]);
  });

  it('has a row for every per-group setting', () => {
    const lines = renderSettingsDocs().split('\n');
    for (const { name } of streamsGroupConfigs) {
      const line = lines.find((candidate) => candidate.startsWith(`| \`${name}\` |`));
      // The "Valid values" column must not be empty.
      expect(line, name).to.match(/ \| \w[^|]+ \|$/);
    }
  });

  it('has a row for every setting', () => {
    const lines = renderSettingsDocs().split('\n');
    for (const name of settingNames) {
      expect(
        lines.filter((line) => line.startsWith(`| \`${name}\` |`)),
        name,
      ).to.have.length(1);
    }
  });
});
