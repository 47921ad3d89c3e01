# Copy this file to the root of your own module.
FROM golang:1.27 AS build
WORKDIR /src
COPY . .
RUN CGO_ENABLED=0 go build -o dist/ . tool

FROM gcr.io/distroless/static-debian13
COPY --from=build /src/dist/ /usr/local/bin/
USER 65532:65532
ENTRYPOINT ["shop"]
