import { expect } from 'chai';
import type { AclPolicy } from '../../../../src/config/listener-security.ts';
import { clientHost } from '../../../../src/lib/client-host.ts';
import { OPERATIONS_BY_RESOURCE_TYPE } from '../../../../src/security/authorize.ts';
import { parseAcls } from '../../../../src/server/security/standalone/acl-file.ts';
import { AclTable } from '../../../../src/server/security/standalone/acl-table.ts';
import { fc } from '../../../support/fast-check.ts';

const ALL = OPERATIONS_BY_RESOURCE_TYPE.TOPIC;

describe('AclTable', () => {
  const except = (denied: string) => ALL.filter((operation) => operation !== denied);
  const allowAll = 'allow User:a All topic literal orders';
  const open = { allowIfNoAcl: true };
  const cases: [string, rules: string[], allowed: readonly string[], Partial<AclPolicy>?][] = [
    ['denies by default', [], []],
    [
      'implies Describe from Read',
      ['allow User:a Read topic literal orders'],
      ['READ', 'DESCRIBE'],
    ],
    [
      'implies DescribeConfigs from AlterConfigs',
      ['allow User:a AlterConfigs topic literal orders'],
      ['DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
    ],
    ['implies nothing from Create', ['allow User:a Create topic literal orders'], ['CREATE']],
    [
      'implies nothing from a denial',
      [allowAll, 'deny User:a Read topic literal orders'],
      except('READ'),
    ],
    [
      'lets a broader denial win',
      [allowAll, 'deny User:* Describe topic prefixed o'],
      except('DESCRIBE'),
    ],
    ['matches a prefix that is the whole name', ['allow User:a All topic prefixed orders'], ALL],
    ['matches wildcards', ['allow User:* All topic literal *'], ALL],
    [
      'matches no other name',
      [
        'allow User:a All topic literal order',
        'allow User:a All topic prefixed orders-',
        'allow User:a All topic prefixed "*"',
      ],
      [],
    ],
    [
      'matches no other principal, type or host',
      [
        'allow User:A All topic literal orders',
        'allow User:a All group literal orders',
        `${allowAll} 127.0.0.1`,
      ],
      [],
    ],
    ['matches a host in any notation', [`${allowAll} 0::0001`], ALL],
    [
      'exempts super users from denials',
      ['deny User:a All topic literal *'],
      ALL,
      { superUsers: ['User:a'] },
    ],
    ['can open a resource without rules', ['allow User:b Read topic literal other'], ALL, open],
    ["closes it with anyone's rule", ['deny User:b Read topic prefixed ord'], [], open],
  ];
  for (const [title, rules, allowed, policy] of cases) {
    it(title, () => {
      const table = new AclTable(parseAcls(rules.join('\n')), {
        superUsers: [],
        allowIfNoAcl: false,
        ...policy,
      });
      const requester = { principal: 'User:a', clientHost: clientHost('::1') };
      expect(
        ALL.filter((operation) => table.allows(requester, operation, 'TOPIC', 'orders')),
      ).to.deep.equal(allowed);
    });
  }
});

describe('parseAcls()', () => {
  it('reads quotes, comments and Windows line ends', () => {
    const text =
      '# a " comment\r\n\r\n ALLOW\t"User:CN=a b,O=c" Read,ALTER_CONFIGS Group Literal a#b # why\r\n';
    expect(parseAcls(text)).to.deep.equal([
      {
        permission: 'ALLOW',
        principal: 'User:CN=a b,O=c',
        operations: ['READ', 'ALTER_CONFIGS'],
        resourceType: 'GROUP',
        patternType: 'LITERAL',
        name: 'a#b',
        host: '*',
      },
    ]);
  });

  it('rejects a rule that would not do what it appears to', () => {
    for (const [rule, message] of [
      ['deny alice Read group literal g', 'invalid principal'],
      ['deny User:a Write group literal g', 'invalid operation "Write"'],
      ['deny User:a Read group literal g-*', '"g-*" is not a pattern'],
      ['deny User:a Read group prefixed *', '"*" is not a pattern'],
      ['deny User:a Read group literal my group', 'invalid host'],
      ['deny User:a Read group g', 'found 5 fields'],
      ['deny User:a Read group literal "g', 'expected double quotes'],
      ['deny User:a Alter cluster literal prod', 'invalid cluster name'],
    ]) {
      expect(() => parseAcls(`\n${rule}`)).to.throw(`line 2: ${message}`);
    }
  });

  function warningsOf(text: string): readonly string[] {
    const warnings: string[] = [];
    parseAcls(text, (warning) => warnings.push(warning));
    return warnings;
  }

  for (const [rule, cause] of [
    ['User:a All topic literal s-a,s-b', 'the character ","'],
    ["User:a All topic literal 's-c'", `the character "'"`],
    ['User:a All topic literal “s-d”', 'the character U+201C'],
    ['User:a All topic literal s-g;', 'the character ";"'],
    ['User:a All topic literal s\u2011h', 'the character U+2011'],
    ['User:a All topic literal "s *"', 'the character U+0020'],
    ['User:a All topic literal ..', 'is not "." or ".."'],
    ['User:a All topic prefixed "*"', 'the character "*"'],
    [`User:a All topic prefixed ${'s'.repeat(250)}`, 'at most 249 characters'],
    ['User:a,User:b All topic literal s', 'more than one principal'],
    ['"User:a; User:b" All group literal *', 'more than one principal'],
    ['"User:CN=a b,User:CN=c" All group literal *', 'more than one principal'],
    ['"User: a" All group literal *', 'the character U+0020'],
    ['User:a\u200b All group literal *', 'the character U+200B'],
    ['"User:CN=ops, O=Acme" All cluster literal *', "not a certificate's subject"],
    ['"User:CN = ops" All cluster literal *', "not a certificate's subject"],
    ['"User:O=Acme, Inc." All cluster literal *', "not a certificate's subject"],
    ['User:a All group literal g 0.0.0.0', 'no client connects from'],
    ['User:a All group literal g ::', 'no client connects from'],
    ['User:a All group literal g 239.1.2.3', 'no client connects from'],
    ['User:a All group literal g FE80::1', 'needs an interface'],
  ] as const) {
    it(`rejects "deny" and warns about "allow" with ${rule.slice(0, 50)}`, () => {
      const [warning = '', ...others] = warningsOf(`\nallow ${rule}`);
      expect(warning)
        .to.match(/^line 2: the rule can match nothing: /)
        .and.contain(cause);
      expect(others).to.deep.equal([]);
      expect(() => parseAcls(`\ndeny ${rule}`)).to.throw(warning);
    });
  }

  const unusualNames = [
    ...['“orders”', "'orders'", '„orders“', '`orders`', 'orders,payments', 'orders，payments'],
    ...['orders|payments', '[orders]', 'orders\u200b', 'orders\ufe0f', `\${GROUP}`, '$GROUP'],
    ...['$GROUP_1', 'orders-$STAGE', '{{group}}', '$group', 'orders_$stage', 'orders#x'],
    ...['<group>', 'orders-<stage>', '%GROUP%', '%group%', 'orders-%STAGE%', '^orders$', '^orders'],
    ...['{group}', '__GROUP__', '@group@'],
  ];
  const unusualUsers = [
    ...['intern,guest', 'int*', `\${USER}`, 'CN=ops\u200b', 'CN=int*', 'CN=*,OU=interns'],
    ...[`CN=\${USER}`, 'CN=$USER,O=a', 'CN=intern;CN=guest', 'CN=“intern”', "CN='intern',O=a"],
    ...['User:intern', 'user:intern', 'User:CN=intern', '$user', '<user>', '%USER%', '^intern$'],
    ...['CN=$user', 'CN=<user>,O=a', 'CN=%USER%'],
  ];
  for (const [before, field, after] of [
    ...unusualNames.map((name) => ['User:a All group literal', name, '']),
    ['User:a All group prefixed', '“a”', ''],
    ...unusualUsers.map((name) => ['', `User:${name}`, 'All group literal g']),
  ]) {
    it(`rejects "deny" and warns about "allow" with ${field}, unless it is quoted`, () => {
      const rule = `${before} ${field} ${after}`;
      const [warning = '', ...others] = warningsOf(`allow ${rule}`);
      expect(warning).to.match(/^line 1: .* put the field in straight double quotes\.$/);
      expect(others).to.deep.equal([]);
      expect(() => parseAcls(`deny ${rule}`)).to.throw(warning);
      expect(parseAcls(`deny ${before} "${field}" ${after}`)).to.have.length(1);
    });
  }

  it('names a repeated "User:" as the mistake', () => {
    expect(() => parseAcls('deny User:User:intern All group literal g')).to.throw(
      '"User:intern" is read as the name of one user, including "User:". If that',
    );
  });

  it('rejects "deny" for two principals in one pair of quotes', () => {
    expect(() => parseAcls('deny "User:a,User:b" All group literal g')).to.throw(
      'more than one principal',
    );
  });

  it('stops reading a file that is not an ACL file', () => {
    expect(() => parseAcls('a log line\n'.repeat(5_000))).to.throw(
      /Further invalid lines: at least 1000\.$/,
    );
  });

  it('accepts every other rule that can match, without a warning', () => {
    const rules = [
      'deny User:* All topic literal "*" *',
      'deny User:ANONYMOUS All topic prefixed ..',
      `deny User:o'neil@example.com All topic prefixed ${'s'.repeat(249)} ::1`,
      'deny "User:a,b" All group literal "a,b" ::ffff:192.0.2.7',
      'deny User:HOST$ All group literal $Default',
      'deny User:a_example.com#EXT#@example.org All group literal Orders$inner',
      'deny User:Users All group literal caf%C3%A9%20a%20b',
      'deny User:a All group prefixed __',
      String.raw`deny User:CN=a\<b\> All group literal orders->billing`,
      'deny User:CN=*.example.com All group literal a',
      String.raw`deny User:CN=o'neil\;x,O=HOST$ All group literal Orders$Inner`,
      'deny User:CN=User:a,O=b All group literal заказы',
      String.raw`deny "User:CN=a b+UID=1,O=Acme\, Inc.,1.2.3=\ x\ " All cluster prefixed kafka-cluster`,
    ];
    expect(warningsOf(rules.join('\n'))).to.deep.equal([]);
  });

  it("matches a link-local client, whose address ends in an interface's name", () => {
    const [rule] = parseAcls('deny User:a All group literal g FE80:0::01%eth0');
    expect(rule?.host).to.equal(clientHost('fe80::1%eth0'));
  });

  it('keeps any quoted name, and never skips a damaged rule', async () => {
    const property = fc.property(
      fc.string({ minLength: 1 }),
      fc.integer({ min: 1, max: 40 }),
      (name, position) => {
        const rule = `deny User:a Read group literal "${name.replaceAll('"', '""')}"`;
        expect(parseAcls(rule)[0]?.name).to.equal(name);
        try {
          return parseAcls(rule.slice(0, position) + name + rule.slice(position)).length === 1;
        } catch (error) {
          return /^Error: line 1: .*(expected|not a pattern|can match nothing|straight double quotes|more than one)/.test(
            String(error),
          );
        }
      },
    );
    await fc.assert(property, { numRuns: 500 });
  });
});
