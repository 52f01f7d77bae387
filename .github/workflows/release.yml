# Builds the files of a release, the image and the chart for a tag, and attaches them to a GitHub release.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      - run: npm ci --ignore-scripts
      - run: npm run release:build -- "$GITHUB_REF_NAME"
      - name: Build the image
        shell: bash
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build -f docs/examples/deployment/Dockerfile -t "headgate:$version" .
          cd release
          docker save "headgate:$version" | gzip > "headgate-image-$version.tar.gz"
          sha256sum "headgate-image-$version.tar.gz" >> SHA256SUMS
      - name: Package the chart
        shell: bash
        run: |
          version=${GITHUB_REF_NAME#v}
          helm package docs/examples/deployment/chart --destination "$RUNNER_TEMP"
          cd release
          # Helm gives the archive the same name as npm gives the tarball.
          mv "$RUNNER_TEMP/headgate-$version.tgz" "headgate-chart-$version.tgz"
          sha256sum "headgate-chart-$version.tgz" >> SHA256SUMS
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: release
          if-no-files-found: error

  # Only this job may write, and it runs no code from the repository or its dependencies.
  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      - name: Attach the files
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          NOTES: See the [changelog](${{ github.server_url }}/${{ github.repository }}/blob/${{ github.ref_name }}/CHANGELOG.md).
        run: |
          if gh release view "$GITHUB_REF_NAME" > /dev/null; then
            gh release upload "$GITHUB_REF_NAME" release/* --clobber
          else
            gh release create "$GITHUB_REF_NAME" release/* --verify-tag --notes "$NOTES"
          fi
