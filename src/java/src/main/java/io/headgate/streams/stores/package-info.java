/**
 * Surveys an application's stores, and discards the local copies that may be stale. The public
 * classes serve the rest of the library, and are no API for applications.
 */
package io.headgate.streams.stores;
