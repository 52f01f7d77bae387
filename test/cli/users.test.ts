import {
  chmodSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { UsersBackend } from '../../src/server/security/standalone/users-backend.ts';
import { parseUsers } from '../../src/server/security/standalone/users-file.ts';
import { FakeIo } from '../support/fake-io.ts';
import { incoming } from '../support/server/incoming.ts';

describe('headgate users', () => {
  let folder: string;
  let file: string;
  let io: FakeIo;
  const users = (...args: string[]) => io.run('users', ...args, '--file', file);
  const contents = () => readFileSync(file, 'utf8');

  async function canLogIn(user: string, password: string): Promise<boolean> {
    const { exchange } = await new UsersBackend(() => parseUsers(contents()), 0).handshake('PLAIN');
    const step = await exchange?.step(Buffer.from(`\0${user}\0${password}`), incoming(1));
    return step?.kind === 'authenticated';
  }

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-users-'));
    file = join(folder, 'users');
    io = new FakeIo();
    io.inputChunks = [Buffer.from(' first secret \r\n')];
    expect(await users('add', 'bob')).to.equal(0);
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  it('creates a private file with the salted password from standard input', async () => {
    expect(await canLogIn('bob', ' first secret ')).to.equal(true);
    expect(contents() + io.output).not.to.contain('secret');
    expect(statSync(file).mode & 0o777).to.equal(0o600);
  });

  it('replaces, lists and removes users, and keeps comments and permissions', async () => {
    writeFileSync(file, `# Team\n${contents().trim()}`);
    chmodSync(file, 0o640);
    writeFileSync(join(folder, 'password'), 'second\n');
    await users('add', 'alice');
    await users('add', 'bob', '--replace', '--password-file', join(folder, 'password'));
    expect(await canLogIn('bob', 'second')).to.equal(true);
    await users('list');
    expect(io.output).to.equal('alice\nbob\n');
    await users('remove', 'bob');
    expect(contents()).to.match(/^# Team\nalice .*\n$/);
    expect(statSync(file).mode & 0o777).to.equal(0o640);
  });

  for (const lineBreak of ['\r', '\r\n']) {
    it(`reads and edits a file whose lines end in ${JSON.stringify(lineBreak)}`, async () => {
      const bob = contents().trim();
      const text = (...lines: string[]) => lines.map((line) => line + lineBreak).join('');
      writeFileSync(file, text('# Team', bob.replace('bob', 'alice'), bob));
      expect(await users('remove', 'alice'), io.errors).to.equal(0);
      expect(contents()).to.equal(text('# Team', bob));
      expect(await canLogIn('bob', ' first secret ')).to.equal(true);
    });
  }

  it('asks twice on a terminal', async () => {
    const answers = ['one', 'two', undefined, 'same', 'same'];
    Object.assign(io, { promptPassword: async () => answers.shift() });
    expect([await users('add', 'alice'), io.errors]).to.deep.equal([
      1,
      'The passwords do not match\n',
    ]);
    expect([await users('add', 'alice'), io.errors]).to.deep.equal([1, 'Cancelled\n']);
    await users('add', 'alice');
    expect(await canLogIn('alice', 'same')).to.equal(true);
  });

  it('leaves the file alone after bad input, and does not print the password', async () => {
    const before = contents();
    for (const [args, input, message] of [
      [['add', 'bob'], 'secret', 'already exists'],
      [['remove', 'carol'], '', 'does not exist'],
      [['add', 'a\nb'], 'secret', 'Invalid user name'],
      [['add', 'carol'], '\n', 'not empty'],
      [['add', 'carol'], 'secret\nsecret', 'one line'],
      [['add', 'carol'], 'secret'.repeat(1_000), 'exceeds the limit of 4096 bytes'],
      [['add', 'carol', 'secret'], '', 'too many arguments'],
      [['add', 'carol', '--password=secret'], '', 'unknown option'],
      [['add', 'carol', '--password-file', join(folder, 'secret')], '', 'no such file'],
    ] as const) {
      io.inputChunks = [Buffer.from(input)];
      expect(await users(...args)).not.to.equal(0);
      expect(io.errors).to.contain(message).and.not.contain('secret');
    }
    expect(readdirSync(folder)).to.deep.equal(['users']);
    writeFileSync(`${file}.lock`, '');
    await users('remove', 'bob');
    expect(io.errors).to.contain('another command is changing it');
    expect(contents()).to.equal(before);
  });
});
