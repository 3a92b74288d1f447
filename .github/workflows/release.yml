name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  build:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        id: languages
        with:
          init-shell: none
          environment-name: languages
          create-args: python=3.15 pip
      - run: echo "${{ steps.languages.outputs.environment-path }}/bin" >>"$GITHUB_PATH"
      - name: Check that the tag, package.json and CHANGELOG.md name one version
        run: |
          version=$(node -p 'require("./package.json").version')
          test "$GITHUB_REF_NAME" = "v$version"
          grep -qx "## $version" CHANGELOG.md
      - run: npm ci --no-audit --no-fund --engine-strict
      - name: Check that the build is of this commit, unchanged
        run: test "$(node -p 'require("./dist/bundle/build.json").build')" = "${GITHUB_REF_NAME#v}-$(git rev-parse HEAD | cut -c 1-7)"
      - name: Build the package and the server tarballs
        run: |
          mkdir release
          npm pack --pack-destination release
          npm run dist -- --arch x64
          npm run dist -- --arch arm64
      - name: Download the Node.js project's archives and checksums
        shell: bash
        run: |
          node scripts/wheels.js --urls |
            xargs curl --fail --fail-early --no-progress-meter --retry 3 --remote-name-all --create-dirs --output-dir "$RUNNER_TEMP/node"
      - name: Verify them, compare them with the Node.js that deploy pins, and build the wheels
        run: npm run wheels -- --node-archives "$RUNNER_TEMP/node"
      - name: Build the manual's site
        run: |
          npm run website
          manual=odradek-manual-${GITHUB_REF_NAME#v}
          cd dist && mv website "$manual" && zip -qr "../release/$manual.zip" "$manual"
      - run: sha256sum -- *.tgz *.whl *.zip >SHA256SUMS
        working-directory: release
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: release

  draft:
    # Apart from the build, so that no dependency runs with permission to write.
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      - name: Create a draft release with this version's part of CHANGELOG.md
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          awk -v title="## ${GITHUB_REF_NAME#v}" '/^## / { inside = $0 == title; next } inside' CHANGELOG.md >"$RUNNER_TEMP/notes.md"
          gh release create "$GITHUB_REF_NAME" release/* --draft --verify-tag --notes-file "$RUNNER_TEMP/notes.md"
