import { expect } from 'chai';
import { ConfigError, type ConfigInput, resolveConfig } from '../../src/config/resolve.ts';

const TOKEN = 'an-admin-token-for-this-test';
const JAAS = 'listener.name.internal.oauthbearer.sasl.jaas.config';

function file(text: string): ConfigInput {
  return { properties: { file: 'a.properties', text } };
}

function issuesOf(input: ConfigInput) {
  try {
    resolveConfig(input);
    return [];
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.issues;
  }
}

describe('a setting that has become part of the previous value', () => {
  const mistakes: Record<string, readonly [input: ConfigInput, key: string]> = {
    'a token without a line break': [file(`admin.token=${TOKEN}acl.file=/acls`), 'admin.token'],
    'a secret with a trailing backslash': [
      file(`ha.peer.secret=${TOKEN}\\\nadmin.token = ${TOKEN}`),
      'ha.peer.secret',
    ],
    'a secret that hides the data directory': [
      file(`ha.peer.secret=${TOKEN}data.dir=/data`),
      'ha.peer.secret',
    ],
    'an overridden secret': [
      { ...file(`admin.token=${TOKEN}acl.file=/acls`), flags: { 'admin.token': TOKEN } },
      'admin.token',
    ],
    'a path without a line break': [file(`data.dir=/dataadmin.token=${TOKEN}`), 'data.dir'],
    "a Kafka setting's Windows path": [file('log.dirs=C:\\kafka\\\nacl.file=/acls'), 'log.dirs'],
    'a JAAS entry with a trailing backslash': [
      file(`${JAAS}=Module required \\\n a="b"; \\\nacl.file=/acls`),
      JAAS,
    ],
    'a token in a file of variables': [
      { environment: { HEADGATE_ADMIN_TOKEN: `${TOKEN}HEADGATE_ACL_FILE=/acls` } },
      'HEADGATE_ADMIN_TOKEN',
    ],
    'a number in a file of variables': [
      { environment: { HEADGATE_PORT: `9092HEADGATE_ADMIN_TOKEN=${TOKEN}` } },
      'HEADGATE_PORT',
    ],
    'a list in --set': [{ flags: { 'admin.token': `${TOKEN},acl.file=/acls` } }, 'admin.token'],
  };
  for (const [mistake, [input, key]] of Object.entries(mistakes)) {
    it(`is refused after ${mistake}, without quoting the value`, () => {
      const issues = issuesOf(input);
      expect(issues[0]).to.include({ key, actual: null });
      expect(JSON.stringify(issues)).to.contain('a missing line break').and.not.contain(TOKEN);
    });
  }

  it('is not suspected in a random secret or in the options of a JAAS entry', () => {
    for (const text of [
      `admin.token=${'A1'.repeat(19)}/port=`,
      'admin.token=x7!Qp.zk=93hfT#w2Lm',
      `${JAAS}=Module required \\\n ssl.key.password="a";`,
    ])
      expect(issuesOf(file(text))).to.deep.equal([]);
  });
});
