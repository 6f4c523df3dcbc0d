# Dockerfiles in which buildah and BuildKit differ, or could. dockerfiles.test.ts builds each with Gantry.
# Each `expected` is the result of Docker 26.1: the files in /out, then the image's settings.
# A case with several builds reuses one context and cache, and lists the results of all builds after the first.
# `other` is the Dockerfile of an image of that name. The argument SERVER is a URL that serves the context.

- name: a changed file that RUN mounts is rebuilt
  dockerfile: |
    FROM base
    ARG FILE=v.txt
    RUN --mount=type=bind,source=$FILE,target=/v cp /v /out/v
  builds: [{files: {v.txt: one}}, {files: {v.txt: two}}]
  expected: |
    v 644 0:0 "two"

- name: a changed stage that RUN mounts is rebuilt
  dockerfile: |
    FROM base AS source
    COPY v.txt /data/
    FROM base AS whole
    RUN --mount=from=source,target=/s cp /s/data/v.txt /out/whole
    FROM base
    RUN --mount=type=bind,from=source,source=/data,target=/s cp /s/v.txt /out/part
    COPY --from=whole /out/whole /out/
  builds: [{files: {v.txt: one}}, {files: {v.txt: two}}]
  expected: |
    part 644 0:0 "two"
    whole 644 0:0 "two"

- name: a changed image that RUN mounts or COPY reads is rebuilt
  dockerfile: |
    FROM base AS copy
    COPY --from=other /v /out/copied
    FROM base
    RUN --mount=from=other,target=/s cp /s/v /out/mounted
    COPY --from=copy /out /out
  builds: [{other: "FROM base\nRUN echo one >/v"}, {other: "FROM base\nRUN echo two >/v"}]
  expected: |
    copied 644 0:0 "two\n"
    mounted 644 0:0 "two\n"

- name: a bind mount hides ignored files
  dockerfile: |
    FROM base
    RUN --mount=target=/s ls /s >/out/list
  builds: [{files: {.dockerignore: "*.key\nDockerfile", a.key: "", a.js: ""}}]
  expected: |
    list 644 0:0 "a.js\n"

- name: writes to a bind mount are discarded
  dockerfile: |
    FROM base AS source
    FROM base
    RUN --mount=target=/s,rw --mount=from=source,target=/t,rw touch /s/new /t/out/new
    RUN --mount=target=/s,rw --mount=from=source,target=/t,rw ls /s /t/out >/out/list
    COPY --from=source /out /out/source
  builds: [{files: {.dockerignore: Dockerfile, a: ""}}]
  expected: |
    list 644 0:0 "/s:\na\n\n/t/out:\n"
    source/ 755 0:0

- name: a link in a bind mount does not lead to the machine
  dockerfile: |
    FROM base AS source
    RUN mkdir -p /usr/share && touch /usr/share/own && ln -s /usr/share /link
    FROM base
    RUN --mount=from=source,source=/link,target=/s --mount=source=link,target=/t ls /s /t | head -9 >/out/list
  builds: [{files: {usr/share/mine: ""}, links: {link: /usr/share}}]
  expected: |
    list 644 0:0 "/s:\nown\n\n/t:\nmine\n"

- name: the ID of a cache mount is not a path
  dockerfile: |
    FROM base
    ARG UP=../../../../../../../../../../usr
    RUN --mount=type=cache,id=$UP/share,target=/c ls /c | head -3 >/out/list
    RUN --mount=type=cache,id=a,target=/c touch /c/kept
    RUN --mount=type=cache,id=a,target=/d --mount=type=cache,id=a/b,target=/e ls /d >/out/kept
  expected: |
    kept 644 0:0 "kept\n"
    list 644 0:0

- name: mount options have BuildKit's defaults and spellings
  dockerfile: |
    FROM base
    WORKDIR /out
    RUN --mount=type=cache,target=c,sharing=private --mount=source=a,target=a,ro=true cat a >copy
    RUN --mount=type=tmpfs,target=t,size=1m --mount=type=secret,target=/run/secrets/absent,required=false touch t/gone
    RUN --mount=type=cache,target=/c,readonly=false touch /c/new
  builds: [{files: {a: text}}]
  expected: |
    copy 644 0:0 "text"
    WorkingDir "/out"

- name: mount points leave nothing behind
  dockerfile: |
    FROM base
    RUN mkdir /out/empty && echo own >/out/file
    RUN --mount=type=cache,target=/out/empty --mount=source=a,target=/out/file --mount=source=a,target=/out/new true
  builds: [{files: {a: text}}]
  expected: |
    empty/ 755 0:0
    file 644 0:0 "own\n"

- name: ignore patterns match as in Docker
  dockerfile: |
    FROM base
    COPY . /out
  builds:
    - files:
        .dockerignore: "*\n!package.json\n! /src/**/*.js\nsrc/**/*.test.js\n!docs/\ndocs/[a-c]?.md\n#!x\n!*/keep"
        package.json: ""
        x: ""
        src/lib/main.js: ""
        src/lib/main.test.js: ""
        src/other/main.ts: ""
        docs/a1.md: ""
        docs/d1.md: ""
        tmp/keep: ""
  expected: |
    docs/ 755 0:0
    docs/d1.md 644 0:0
    package.json 644 0:0
    src/ 755 0:0
    src/lib/ 755 0:0
    src/lib/main.js 644 0:0
    tmp/ 755 0:0
    tmp/keep 644 0:0

- name: a changed argument changes the settings
  dockerfile: |
    FROM base
    ARG V
    ENV E=$V
    LABEL l=$V
    USER $V
    EXPOSE $V
  builds: [{args: {V: "1"}}, {args: {V: "2"}}]
  expected: |
    Env ["E=2"]
    Labels {"l":"2"}
    User "2"
    ExposedPorts {"2/tcp":{}}

- name: a changed argument changes destinations and owners
  dockerfile: |
    FROM base
    ARG V
    COPY a /out/$V
    WORKDIR /out/w$V
    COPY --chown=$V a .
  builds: [{args: {V: "1"}, files: {a: ""}}, {args: {V: "2"}}]
  expected: |
    2 644 0:0
    w2/ 755 0:0
    w2/a 644 2:2
    WorkingDir "/out/w2"

- name: changed owners, modes and names of copies are rebuilt
  builds:
    - {files: {a: "", b: ""}, dockerfile: "FROM base\nCOPY --chmod=600 --chown=1 a /out/"}
    - {dockerfile: "FROM base\nCOPY --chmod=700 --chown=1 a /out/"}
    - {dockerfile: "FROM base\nCOPY --chmod=700 --chown=2 a /out/"}
    - {dockerfile: "FROM base\nCOPY --chmod=700 --chown=2 b /out/"}
  expected: |
    a 700 1:1
    a 700 2:2
    b 700 2:2

- name: a changed download is rebuilt
  dockerfile: |
    FROM base
    ARG SERVER
    ADD $SERVER/v.txt /out/
  builds: [{files: {v.txt: one}}, {files: {v.txt: two}}]
  expected: |
    v.txt 600 0:0 "two"

- name: a build after --no-cache keeps the new layers
  dockerfile: |
    FROM base
    ARG SERVER
    RUN wget -qO /out/v $SERVER/v.txt
  builds: [{files: {v.txt: one}}, {files: {v.txt: two}, noCache: true}, {files: {v.txt: three}}]
  expected: |
    v 644 0:0 "two"
    v 644 0:0 "two"

- name: a stage inherits the arguments of its base stage
  dockerfile: |
    FROM base AS parent
    ARG A=1
    FROM parent
    RUN echo "$A" >/out/a
  expected: |
    a 644 0:0 "1\n"

- name: arguments have BuildKit's scope and precedence
  dockerfile: |
    ARG G=global H=global
    FROM base
    ENV E=env
    ARG E=arg A=1 B G H=own
    ARG A
    RUN echo "$E $A ${B-unset} $G $H" >/out/values
    ENV F=$E A=env
    RUN echo "$E $A" >/out/later
  expected: |
    later 644 0:0 "arg env\n"
    values 644 0:0 "arg 1 unset global own\n"
    Env ["A=env","E=env","F=arg"]

- name: variables expand as in BuildKit
  dockerfile: |
    FROM base
    ARG V=v1.2.3 EMPTY= TEXT
    ENV A=${EMPTY-no}${NONE-yes}${V:+set} B='$V' C="\$V \"$V\" \\ \n" PATH=/x:$PATH
    ENV D $TEXT and "more"
    LABEL "a b"="$TEXT"
    COPY ["a b", "/out/$V x"]
    RUN echo "$TEXT" >/out/text
  builds: [{files: {a b: ""}, args: {TEXT: "it's \"$5\" \\\n2"}}]
  expected: |
    text 644 0:0 "it's \"$5\" \\\n2\n"
    v1.2.3 x 644 0:0
    Env ["A=yesset","B=$V","C=$V \"v1.2.3\" \\ \\n","D=it's \"$5\" \\\n2 and more","PATH=/x:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]
    Labels {"a b":"it's \"$5\" \\\n2"}

- name: the platform arguments are those of the target
  dockerfile: |
    FROM scratch AS for-arm
    FROM --platform=$BUILDPLATFORM base AS tools
    ARG TARGETARCH TARGETVARIANT TARGETPLATFORM
    RUN echo "$TARGETARCH $TARGETVARIANT $TARGETPLATFORM" >/out/platform
    FROM for-$TARGETARCH
    COPY --from=tools /out /out
  builds: [{platform: linux/arm/v7}]
  expected: |
    platform 644 0:0 "arm v7 linux/arm/v7\n"
    arch arm

- name: stages are found in any case and order
  dockerfile: |
    ARG NAME=build
    FROM base AS Build
    RUN echo 1 >/out/a
    FROM base AS unused
    RUN false
    FROM base
    COPY --from=build /out/a /out/a
    COPY --from=0 /out/a /out/b
  expected: |
    a 644 0:0 "1\n"
    b 644 0:0 "1\n"

- name: here-documents
  dockerfile: |
    FROM base
    ARG V
    RUN <<EOF
    echo "$V" >/out/script
    # ENV not=instruction
    EOF
    RUN cat <<-A >/out/a && cat <<'B' >/out/b
    	$V
    	A
    $V
    B
    RUN <<EOF
    #!/bin/awk -f
    BEGIN { print "awk" >"/out/awk" }
    EOF
    COPY <<EOF /out/expanded
    "$V" '$V' \$V \\ \n
    EOF
    COPY --chmod=755 <<"one" <<two /out/
    $V
    one
    two
  builds: [{args: {V: "1"}}, {args: {V: "2"}}]
  expected: |
    a 644 0:0 "2\n"
    awk 644 0:0 "awk\n"
    b 644 0:0 "$V\n"
    expanded 644 0:0 "\"2\" '2' $V \\ n\n"
    one 755 0:0 "$V\n"
    script 644 0:0 "2\n"
    two 755 0:0

- name: RUN changes a volume of the Dockerfile
  dockerfile: |
    FROM base AS parent
    VOLUME /out/data
    RUN mkdir -p /out/data && touch /out/data/a
    FROM parent
    RUN touch /out/data/b
  expected: |
    data/ 755 0:0
    data/a 644 0:0
    data/b 644 0:0
    Volumes {"/out/data":{}}

- name: RUN changes a volume of the base image
  dockerfile: |
    FROM other
    RUN touch /out/a && chown 5 /out/a
  builds: [{other: "FROM base\nVOLUME /out\nCMD run\nUSER 0"}]
  expected: |
    a 644 5:0
    User "0"
    Cmd ["/bin/sh","-c","run"]
    Volumes {"/out":{}}

- name: SHELL applies to CMD and ENTRYPOINT
  dockerfile: |
    FROM base
    SHELL ["/bin/ash", "-ec"]
    ENTRYPOINT start "$A"
    CMD run
  expected: |
    Cmd ["/bin/ash","-ec","run"]
    Entrypoint ["/bin/ash","-ec","start \"$A\""]
    Shell ["/bin/ash","-ec"]

- name: EXPOSE takes ranges and both protocols
  dockerfile: |
    FROM other
    EXPOSE 53 70-71/UDP
    EXPOSE 53/udp 80/udp
  builds: [{other: "FROM base\nEXPOSE 80"}]
  expected: |
    ExposedPorts {"53/tcp":{},"53/udp":{},"70/udp":{},"71/udp":{},"80/tcp":{},"80/udp":{}}

- name: COPY sets the owner of new directories
  dockerfile: |
    FROM base
    COPY --chown=5:6 d /out/x/y/
    COPY --chown=7 d/e/a /out/f/g/
    COPY --chown=8 d /out/f
    COPY --chown=app d/e/a /out/named
  builds: [{files: {d/e/a: ""}}]
  expected: |
    f/ 755 7:7
    f/e/ 755 8:8
    f/e/a 644 8:8
    f/g/ 755 7:7
    f/g/a 644 7:7
    named 644 10:20
    x/ 755 5:6
    x/y/ 755 5:6
    x/y/e/ 755 5:6
    x/y/e/a 644 5:6

- name: COPY takes wildcards and dots
  dockerfile: |
    FROM base
    WORKDIR /out/w
    COPY a* absent* ./
    COPY d/* ../flat/
    COPY ../a1 ../up
  builds: [{files: {a1: "", a2: "", d/e/f: "", d/g: ""}}]
  expected: |
    flat/ 755 0:0
    flat/f 644 0:0
    flat/g 644 0:0
    up 644 0:0
    w/ 755 0:0
    w/a1 644 0:0
    w/a2 644 0:0
    WorkingDir "/out/w"

- name: COPY --link
  dockerfile: |
    FROM base
    COPY --link a /out/d/
  builds: [{files: {a: ""}}]
  expected: |
    d/ 755 0:0
    d/a 644 0:0

- name: WORKDIR belongs to the user
  dockerfile: |
    FROM base
    USER app
    WORKDIR /out/a/b
    USER 0
    RUN echo "$HOME $(umask)" >/out/home
  expected: |
    a/ 755 10:20
    a/b/ 755 10:20
    home 644 0:0 "/root 0022\n"
    User "0"
    WorkingDir "/out/a/b"

- name: WORKDIR as the last instruction
  dockerfile: |
    FROM base
    WORKDIR /out/a
  expected: |
    a/ 755 0:0
    WorkingDir "/out/a"

- name: the triggers of a base image run
  dockerfile: |
    FROM other
    LABEL v=$E
  builds:
    - {other: "FROM base\nONBUILD ARG V\nONBUILD ENV E=$V\nONBUILD COPY a /out/", args: {V: "1"}, files: {a: "", .dockerignore: b}}
    - {args: {V: "2"}}
  expected: |
    a 644 0:0
    Env ["E=2"]
    Labels {"v":"2"}

- name: another escape character
  dockerfile: |
    # escape=`
    FROM base
    ENV A=c:\dir B="a`"b" `
      C=`$A
    RUN echo a\\b `
      >/out/a
  expected: |
    a 644 0:0 "a\\b\n"
    Env ["A=c:\\dir","B=a\"b","C=$A"]

- name: a mount hides a directory only during RUN
  dockerfile: |
    FROM base
    ARG V=1
    CMD ["kept"]
    WORKDIR /out/app
    RUN mkdir -m 1777 /out/tmp && echo own >own
    RUN --mount=target=.,rw --mount=type=cache,target=modules --mount=type=tmpfs,target=/out/tmp touch /out/tmp/x && echo $V * >/out/list
    ENTRYPOINT ["start"]
  builds: [{files: {a: "", .dockerignore: Dockerfile}}]
  expected: |
    app/ 755 0:0
    app/own 644 0:0 "own\n"
    list 644 0:0 "1 a modules\n"
    tmp/ 1777 0:0
    WorkingDir "/out/app"
    Cmd ["kept"]
    Entrypoint ["start"]

- name: the Dockerfile's own ignore file takes precedence
  dockerfile: |
    FROM base
    COPY . /out
    COPY link/f /out/followed
  builds: [{files: {.dockerignore: a, Dockerfile.dockerignore: "Dockerfile*\n**.log\n**/b", a: "", b: "", d/b: "", d/f: "", d/x.log: ""}, links: {link: d}}]
  expected: |
    .dockerignore 644 0:0 "a"
    a 644 0:0
    d/ 755 0:0
    d/f 644 0:0
    followed 644 0:0
    link 777 0:0 -> d

- name: only the files that COPY reads are needed
  dockerfile: |
    FROM base
    COPY link/f *.txt /out/
  builds: [{files: {.dockerignore: b.txt, a.txt: "", b.txt: "", d/e/f: ""}, links: {link: d/e}}]
  expected: |
    a.txt 644 0:0
    f 644 0:0

- name: the triggers of a stage run in the next
  dockerfile: |
    FROM base AS parent
    ONBUILD ARG V=1
    ONBUILD RUN echo $V >/out/v
    FROM parent
    ONBUILD ENV LATER=1
    RUN --mount=type=cache,target=/c true
  expected: |
    v 644 0:0 "1\n"
    OnBuild ["ENV LATER=1"]

- name: a changed platform is rebuilt
  dockerfile: |
    FROM scratch
    COPY a /out/
  builds: [{files: {a: ""}}, {platform: linux/arm64}]
  expected: |
    a 644 0:0
    arch arm64

# The results of the remaining cases were not measured with Docker. They follow from BuildKit's source.

- name: a secret can be a variable
  dockerfile: |
    FROM base
    RUN chmod 777 /out
    USER app
    RUN --mount=type=secret,id=key,env=A --mount=type=secret,id=absent,env=B printf '%s|%s' "$A" "${B-unset}" >/out/a
    USER 0
    RUN --mount=type=secret,id=key,env=A,target=/key ["sh", "-c", "echo ${#A} $(wc -c </key) >/out/b"]
    RUN echo ${A-unset} >/out/c
  expected: |
    a 644 10:20 "a \"b\"\n$c\n|unset"
    b 644 0:0 "9 9\n"
    c 644 0:0 "unset\n"
    User "0"

- name: symbolic modes
  dockerfile: |
    FROM base AS source
    RUN touch /f
    FROM base
    ARG SERVER
    COPY --chmod=+x a absent* /out/
    COPY --chmod=u=rwX,g=u,o= --chown=5 d /out/
    COPY --from=source --chmod=a=rx,u+w /f /out/
    ADD --chmod=+x $SERVER/a /out/download
    COPY --chmod=go-r <<END /out/text
    END
  builds: [{files: {a: "", d/e/b: ""}}]
  expected: |
    a 755 0:0
    download 711 0:0
    e/ 770 5:5
    e/b 660 5:5
    f 755 0:0
    text 600 0:0

- name: wildcards may match nothing
  dockerfile: |
    FROM base
    COPY .npmrc* /out/
    COPY link/a* ignored* d/b* /out/
  builds: [{files: {.dockerignore: ignored, ignored: "", d/a: ""}, links: {link: d}}]
  expected: |
    a 644 0:0

- name: a mount without a target covers the working directory, and root needs no account
  dockerfile: |
    FROM scratch AS source
    COPY --chown=root:root a /
    FROM base
    WORKDIR /work
    RUN --mount=from=source cp a /out
  builds: [{files: {a: ""}}]
  expected: |
    a 644 0:0
    WorkingDir "/work"

- name: a cache can be read-only
  dockerfile: |
    FROM base
    RUN --mount=type=cache,target=/r echo 1 >/r/a
    RUN --mount=type=cache,target=/r,ro cp /r/a /out && ! touch /r/b
  expected: |
    a 644 0:0 "1\n"

- name: the patterns of --exclude start at the source
  isNew: true
  dockerfile: |
    FROM base AS source
    COPY src /src
    FROM base
    COPY --exclude=*.md --exclude=!keep.md src top.md /out/
    COPY --from=source --exclude=**/*.md /src /out/from/
  builds: [{files: {top.md: "", src/a.md: "", src/keep.md: "", src/b: "", src/d/c.md: ""}}]
  expected: |
    b 644 0:0
    d/ 755 0:0
    d/c.md 644 0:0
    from/ 755 0:0
    from/b 644 0:0
    from/d/ 755 0:0
    keep.md 644 0:0
    top.md 644 0:0

- name: COPY --parents
  isNew: true
  dockerfile: |
    FROM base
    COPY --parents p/*/package.json /out/
    COPY --parents p/./b/main.js /out/pivot/
    COPY --parents **/*.lock /out/deep/
  builds: [{files: {p/a/package.json: "", p/b/main.js: "", p/b/x.lock: "", y.lock: ""}}]
  expected: |
    deep/ 755 0:0
    deep/p/ 755 0:0
    deep/p/b/ 755 0:0
    deep/p/b/x.lock 644 0:0
    deep/y.lock 644 0:0
    p/ 755 0:0
    p/a/ 755 0:0
    p/a/package.json 644 0:0
    pivot/ 755 0:0
    pivot/b/ 755 0:0
    pivot/b/main.js 644 0:0

- name: checksums, networks and start intervals
  isNew: true
  dockerfile: |
    FROM base
    ARG SERVER
    ADD --unpack=false --checksum=sha256:ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb $SERVER/a /out/
    RUN --network=none ! wget -q $SERVER/a
    HEALTHCHECK --start-interval=1s CMD true
  builds: [{files: {a: a}}]
  expected: |
    a 600 0:0 "a"
    Healthcheck {"Test":["CMD-SHELL","true"],"StartInterval":1000000000}
