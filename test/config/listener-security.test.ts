import { expect } from 'chai';
import { resolveConfig } from '../../src/config/resolve.ts';

const TOKEN = 'admin.token=0123456789abcdef';
const PAIR = 'ssl.certificate.location=c ssl.key.location=k';
const SSL = `security.protocol=SSL ${PAIR}`;
const SASL = `security.protocol=SASL_PLAINTEXT sasl.users.file=u ${TOKEN}`;
const SASL_SSL = `security.protocol=SASL_SSL ${PAIR} sasl.users.file=u ${TOKEN}`;
const GATEWAY = 'upstream.bootstrap.servers=localhost:1';
const EXPOSED = 'host=0.0.0.0 advertised.host=h';
const READ_TOKEN = 'admin.read.token=fedcba9876543210';

function resolve(settings: string) {
  return resolveConfig({
    properties: { file: '/etc/hg/a.properties', text: settings.replaceAll(' ', '\n') },
  });
}

describe('listener security settings', () => {
  it('resolves paths against the properties file', () => {
    const { tls, sasl, acls } = resolve(`${SASL_SSL} acl.file=/a`).config.security;
    expect([tls?.keyFile, sasl?.usersFile, acls?.file]).to.deep.equal([
      '/etc/hg/k',
      '/etc/hg/u',
      '/a',
    ]);
  });

  it('rejects a protection that would not be in effect, and names the missing setting', () => {
    for (const [settings, message] of [
      ['security.protocol=SSL', 'needs ssl.certificate.location and ssl.key.location'],
      [PAIR, 'TLS is off'],
      [`${SSL} ssl.client.auth=required`, 'need ssl.ca.location'],
      [`${SSL} ssl.ca.location=a`, 'Set ssl.client.auth=required'],
      [`${SSL} ssl.ca.location=a ssl.client.auth=none`, 'Set ssl.client.auth=required'],
      [`${SASL_SSL} ssl.ca.location=a`, 'Set ssl.client.auth=required'],
      ['ssl.client.auth=required', 'requests TLS client authentication'],
      [
        `${SSL} listeners=SSL://:1 listener.name.ssl.ssl.client.auth=required`,
        'requests TLS client authentication',
      ],
      ['security.protocol=SASL_PLAINTEXT', 'needs sasl.users.file'],
      ['sasl.users.file=u', 'SASL is off'],
      [`${SASL} sasl.enabled.mechanisms=OAUTHBEARER`, 'OAUTHBEARER is not supported'],
      [`${SASL} sasl.enabled.mechanisms=GSSAPI`, 'GSSAPI is not supported in standalone mode'],
      [`${SASL} sasl.enabled.mechanisms=AWS_MSK_IAM`, 'IAM is not supported in standalone mode'],
      [`${SASL} ${GATEWAY}`, 'the cluster verifies credentials'],
      [`acl.file=a ${GATEWAY}`, "the cluster's ACLs apply"],
      ['acl.file=a super.users=User:a,User:b', 'semicolons'],
      ['acl.file=a ssl.principal.mapping.rules=RULE:x', 'principal mapping'],
      [`${SASL} authorizer.class.name=x`, 'Set acl.file'],
      [`${SSL} listeners=SASL_SSL://:1`, 'requests SASL'],
      [`${SASL} listeners=SASL_SSL://:1`, 'requests TLS'],
      ['ssl.keystore.location=x', 'with ssl.certificate.location'],
      ['admin.ssl.key.location=k', 'needs admin.ssl.certificate.location'],
      ['admin.ssl.certificate.location=c', 'needs admin.ssl.key.location'],
      ['admin.token=short', 'at least 16'],
      [`${TOKEN}é`, 'ASCII'],
      [READ_TOKEN, 'requires no token unless admin.token is set'],
      [`${TOKEN} admin.read.token=short`, 'at least 16'],
      [`${TOKEN} ${READ_TOKEN}é`, 'ASCII'],
      [`${TOKEN} admin.read.token=0123456789abcdef`, 'must differ'],
      [`${TOKEN} ${READ_TOKEN} admin.previous.token=fedcba9876543210`, 'must differ'],
    ] as const) {
      expect(() => resolve(settings), settings).to.throw(message);
    }
  });

  it('requires a token for an admin port beyond loopback, however its address is spelled', () => {
    const wildcards = '0.0.0.0 0 0.0 0x0 :: ::0 0:0:0:0:0:0:0:0 [::] ::ffff:0.0.0.0 *';
    const others = '192.0.2.1 128.0.0.1 ::2 ::ffff:192.0.2.1 fe80::1%lo';
    const names = 'headgate localhost.example.com 127.0.0.1.example.com 127.example.com';
    for (const host of `${wildcards} ${others} ${names}`.split(' ')) {
      expect(() => resolve(`admin.host=${host}`), host).to.throw('admin.host is not a loopback');
      resolve(`admin.host=${host} ${TOKEN}`);
      resolve(`admin.host=${host} admin.port=OFF metrics.port=1`);
    }
  });

  it('requires no token on loopback, however its address is spelled', () => {
    const hosts = 'localhost LocalHost 127.0.0.1 127.9.8.7 127.1 127.0.1 ::1 0:0:0:0:0:0:0:1';
    for (const host of `${hosts} ::0001 ::ffff:127.0.0.1 ::ffff:7f00:1`.split(' '))
      expect(resolve(`admin.host=${host}`).warnings, host).to.deep.equal([]);
  });

  it('takes an empty or blank token variable for a missing token', () => {
    for (const HEADGATE_ADMIN_TOKEN of ['', ' ', undefined]) {
      const environment = { HEADGATE_ADMIN_HOST: '0.0.0.0', HEADGATE_ADMIN_TOKEN };
      expect(() => resolveConfig({ environment })).to.throw('a token is required');
    }
  });

  it('does not report an invalid token as missing too', () => {
    expect(() => resolve('admin.host=:: admin.token=short'))
      .to.throw('at least 16')
      .with.property('issues')
      .of.length(1);
  });

  it('requires a token for either HTTP port if clients authenticate', () => {
    const certificates = `${SSL} ssl.ca.location=a ssl.client.auth`;
    for (const clients of [
      'security.protocol=SASL_PLAINTEXT sasl.users.file=u',
      `security.protocol=SASL_SSL ${PAIR} sasl.users.file=u`,
      `${certificates}=required`,
    ]) {
      for (const [ports, remedy] of [
        ['', 'or set admin.port=off.'],
        ['admin.port=0 metrics.port=0', 'or set admin.port=off and metrics.port=off.'],
        ['admin.port=off metrics.port=1', 'or set metrics.port=off.'],
      ]) {
        expect(() => resolve(`${clients} ${ports}`), `${clients} ${ports}`).to.throw(remedy);
        resolve(`${clients} ${ports} ${TOKEN}`);
      }
      resolve(`${clients} admin.port=off`);
    }
    for (const anonymous of [SSL, `${certificates}=requested`]) resolve(anonymous);
  });

  it('enables GSSAPI only in a gateway that lists it in its own setting', () => {
    const gateway = `${GATEWAY} ${TOKEN} security.protocol=SASL_PLAINTEXT upstream.security.protocol=SASL_PLAINTEXT upstream.sasl.mechanism=PLAIN upstream.sasl.username=u upstream.sasl.password=p`;
    const mechanisms = (settings: string) => resolve(settings).config.security.sasl?.mechanisms;
    const defaults = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER', 'AWS_MSK_IAM'];
    expect([
      mechanisms(gateway),
      mechanisms(`${gateway} listener.name.client.sasl.enabled.mechanisms=GSSAPI`),
      mechanisms(`${GATEWAY} listeners=PLAINTEXT://:1 sasl.enabled.mechanisms=GSSAPI`),
      mechanisms(`${gateway} sasl.enabled.mechanisms=GSSAPI,PLAIN`),
    ]).to.deep.equal([defaults, defaults, undefined, ['GSSAPI', 'PLAIN']]);
  });

  it('warns about exposed ports and about settings without an effect', () => {
    for (const [settings, warning] of [
      [`${EXPOSED} ${SASL_SSL}`, /^$/],
      [`${EXPOSED} ${SSL} ssl.ca.location=a ssl.client.auth=required ${TOKEN}`, /^$/],
      [
        `${EXPOSED} ${SSL} ssl.ca.location=a ssl.client.auth=requested`,
        /^host .* not authenticated/,
      ],
      [`${EXPOSED} ${SASL}`, /^host .* not encrypted/],
      [`admin.host=:: ${TOKEN}`, /^admin.host .* not encrypted/],
      [`admin.host=:: ${TOKEN} admin.ssl.key.location=k admin.ssl.certificate.location=c`, /^$/],
      ['metrics.host=::', /^$/],
      ['metrics.host=:: metrics.port=1', /^metrics.host .* neither/],
      [`metrics.host=:: metrics.port=1 ${TOKEN}`, /^metrics.host .* neither/],
      [`metrics.host=:: metrics.port=1 ${SASL}`, /^metrics.host .* not encrypted/],
      ['ssl.client.auth= sasl.enabled.mechanisms=', /^$/],
      ['super.users=User:a', /^super.users has no effect without acl.file/],
      ['listeners=PLAINTEXT://:1 ssl.client.auth=required', /ssl.client.auth has no effect/],
      [
        `${SASL_SSL} acl.file=a listeners=SASL_SSL://:1 authorizer.class.name=x ssl.truststore.location=t`,
        /^Ignoring .*use ssl.ca.location/,
      ],
    ] as const) {
      expect(resolve(settings).warnings.join('\n'), settings).to.match(warning);
    }
  });
});
