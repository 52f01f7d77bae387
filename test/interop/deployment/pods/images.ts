import { copyFileSync, cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { VERSION } from '../../../../src/lib/version.ts';
import { libraryJar } from '../../../support/direct/java-library.ts';
import { KAFKA_VERSION } from '../../../support/kafka/java-program.ts';
import { type Cluster, runChecked } from '../../../support/kubernetes/cluster.ts';
import { oracleHome, oracleScript, projectRoot, SHORT_LIVED_JVM } from '../../../support/oracle.ts';
import { LAST_RELEASE, releasedBuild } from '../../../support/released-build.ts';

export const PODS_FOLDER = join(projectRoot, 'test/interop/deployment/pods');
const HEADGATE = `registry.example.com/headgate:${VERSION}`;
const RELEASED_HEADGATE = `registry.example.com/headgate:${LAST_RELEASE}`;
const ORDERS = 'registry.example.com/orders:1.0.0';
const PAYMENTS = 'registry.example.com/payments:1.0.0';
const INVENTORY = 'registry.example.com/inventory:1.0.0';
const LEDGER = 'registry.example.com/ledger:1.0.0';

const DOCKERFILE = `FROM localhost/java:latest
COPY app /app
ENV CLASSPATH=/app/lib/slf4j-simple-1.7.36.jar:/app/lib/*:/app/classes
ENV JAVA_TOOL_OPTIONS="-Xmx256m ${SHORT_LIVED_JVM.join(' ')} -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -Dorg.slf4j.simpleLogger.log.io.headgate=info"
CMD ["java", "PodApplication"]
`;

/** Gives the node the images that the manual and the example manifests name. */
export async function loadImages(cluster: Cluster): Promise<void> {
  const context = join(cluster.folder, 'image');
  const [lib, classes] = [join(context, 'app/lib'), join(context, 'app/classes')];
  await runChecked('bash', oracleScript, 'fetch');
  mkdirSync(classes, { recursive: true });
  cpSync(join(oracleHome, KAFKA_VERSION, 'lib'), lib, { recursive: true });
  copyFileSync(libraryJar(), join(lib, 'headgate-streams.jar'));
  const sources = ['PodApplication.java', 'PodTraffic.java'].map((name) => join(PODS_FOLDER, name));
  await runChecked('javac', '-nowarn', '-cp', join(lib, '*'), '-d', classes, ...sources);
  writeFileSync(join(context, 'Dockerfile'), DOCKERFILE);
  await Promise.all([
    cluster.script('headgate', HEADGATE, projectRoot),
    cluster.script('build', ORDERS, context),
  ]);
  await cluster.script('load', HEADGATE, ORDERS);
  await cluster.shell(`ctr images tag ${ORDERS} ${PAYMENTS} ${INVENTORY} ${LEDGER}`);
}

/** Adds an image with the last release's code in place of this checkout's. Its tag is the release's commit. */
export async function loadReleasedImage(cluster: Cluster): Promise<void> {
  const file = join(cluster.folder, 'released.Dockerfile');
  writeFileSync(
    file,
    `FROM ${HEADGATE}
USER root
RUN rm -r /opt/headgate/dist
COPY dist /opt/headgate/dist
RUN chmod +x /opt/headgate/dist/src/main.js
USER 1000:1000
`,
  );
  await cluster.script('build', RELEASED_HEADGATE, '--file', file, await releasedBuild());
  await cluster.script('load', RELEASED_HEADGATE);
}
