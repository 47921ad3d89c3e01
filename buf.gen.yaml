version: v2
# Messages and the service descriptor only: the gRPC service is served by
# internal/wire/link, whose hot streams carry structs of internal/wire/frame.
plugins:
  - local: ["go", "tool", "-modfile=tools/go.mod", "protoc-gen-go"]
    out: internal/wire/transportpb
    opt: module=github.com/longshore-go/longshore/internal/wire/transportpb
